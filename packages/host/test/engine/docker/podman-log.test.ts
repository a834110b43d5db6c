import { appendFileSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { followLogFile, logFileOf } from "../../../src/engine/docker/podman-log.ts";
import type { Printed } from "../../../src/engine/engine.ts";
import { systemClock } from "../../../src/runtime/clock.ts";
import { POLL } from "../../support/shell-programs.ts";

const record = (second: number, text: string, kind = "F") =>
  `2027-01-01T00:00:0${second}.000000000+00:00 stdout ${kind} ${text}\n`;

function logWith(text: string) {
  const folder = mkdtempSync(join(tmpdir(), "mesh-log-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "log");
  writeFileSync(path, text);
  return path;
}

function follow(path: string, from?: string) {
  const all: Printed[] = [];
  const exit = new AbortController();
  const options = { from, signal: new AbortController().signal };
  const done = followLogFile(
    { clock: systemClock(), path, exit: exit.signal },
    (one) => all.push(one),
    options,
  );
  const text = () => Buffer.concat(all.map(({ bytes }) => bytes)).toString();
  const end = async () => {
    exit.abort();
    await done;
    return { text: text(), position: all.at(-1)?.next, hasGap: all.some((one) => one.followsGap) };
  };
  return { text, end };
}

it("waits for the rest of a record, and joins partial lines", async () => {
  const second = record(2, "tw\r€", "P");
  const path = logWith(record(1, "one") + second.slice(0, -3));
  const reader = follow(path);
  await expect.poll(reader.text, POLL).toBe("one\n");
  appendFileSync(path, second.slice(-3) + record(3, ""));
  expect((await reader.end()).text).toBe("one\ntw\r€\n");
});

it("reads a replaced file to its end, and then the new one", async () => {
  const path = logWith(record(1, "one"));
  const reader = follow(path);
  await expect.poll(reader.text, POLL).toBe("one\n");
  appendFileSync(path, record(2, "two"));
  renameSync(logWith(record(3, "three")), path);
  expect(await reader.end()).toMatchObject({ text: "one\ntwo\nthree\n", hasGap: false });
});

it.each([
  ["grown", appendFileSync, false],
  ["been replaced", writeFileSync, true],
])("resumes in a file that has %s", async (_, write, hasGap) => {
  const path = logWith(record(1, "one"));
  const { position } = await follow(path).end();
  write(path, record(2, "two") + record(3, "three"));
  expect(await follow(path, position).end()).toMatchObject({ text: "two\nthree\n", hasGap });
});

it("leaves a missing file, and a position from the API, to the API", async () => {
  const path = logWith("");
  const find = (LogPath: string, from?: string) =>
    logFileOf({ socketPath: path } as never, { LogPath } as never, from);
  const found = [
    find(path),
    find(path, "4 a b offset:9"),
    find(path, "4 a b"),
    find(`${path}.absent`),
  ];
  expect(await Promise.all(found)).toEqual([path, path, undefined, undefined]);
});
