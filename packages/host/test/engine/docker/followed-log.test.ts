import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { dockerEngine } from "../../../src/engine/docker/engine.ts";
import { systemClock } from "../../../src/runtime/clock.ts";
import { POLL } from "../../support/shell-programs.ts";

/** A record is written as its second, a space and its text. `E` marks standard error. */
function frameOf(record: string) {
  const line = Buffer.from(`2027-01-01T00:00:0${record.replace(" ", ".000000000Z ")}`);
  const stream = record.includes("E") ? 2 : 1;
  return Buffer.concat([Buffer.from([stream, 0, 0, 0, 0, 0, 0, line.length]), line]);
}

async function serve(version: string, respond: RequestListener) {
  const folder = mkdtempSync(join(tmpdir(), "mesh-followed-"));
  const socketPath = join(folder, "socket");
  const server = createServer(respond);
  await new Promise<void>((resolve) => server.listen(socketPath, resolve));
  onTestFinished(() => {
    server.close().closeAllConnections();
    rmSync(folder, { recursive: true });
  });
  return dockerEngine({ kind: "docker", socketPath, version, clock: systemClock() });
}

/** Follows a running container, whose log is `first` for one request and then `later`. */
async function follow(version: string, first: string[], later = first) {
  const seen = { text: "", requests: 0 };
  const engine = await serve(version, ({ url = "" }, response) => {
    if (!url.includes("/logs")) return response.end(JSON.stringify({ State: { Running: true } }));
    return response.write(Buffer.concat((seen.requests++ === 0 ? first : later).map(frameOf)));
  });
  const stop = new AbortController();
  const take = ({ bytes }: { bytes: Buffer }) => {
    seen.text += bytes;
  };
  const reading = engine.follow("c", take, stop);
  onTestFinished(async () => {
    stop.abort();
    await expect(reading).rejects.toThrow("abort");
  });
  return seen;
}

const LOG = ["1 a\n", "2 b\n", "3 c\n"];

it.each([1, 2])("the %i lines that Docker 20.10 repeats are read once", async (count) => {
  const seen = await follow("20.10.24", [...LOG, ...LOG.slice(-count)], [...LOG, "4 d\n"]);
  await expect.poll(() => seen, POLL).toEqual({ text: "a\nb\nc\nd\n", requests: 2 });
});

it("a repeat that follows a part of a long line is read once", async () => {
  const log = ["1 a\n", "2 b\n", "3 c"];
  const seen = await follow("20.10.24", [...log, "2 b\n", "3 c"], [...log, "3 d\n"]);
  await expect.poll(() => seen, POLL).toEqual({ text: "a\nb\ncd\n", requests: 2 });
});

it.each([
  ["a clock that is set back", "20.10.24", [...LOG, "1 d\n", "2 e\n"], 2],
  ["a clock that is set back", "26.1.5", [...LOG, "1 d\n", "2 e\n"], 1],
  ["the parts of a long line", "20.10.24", ["1 a", "1 b", "1 c\n"], 1],
  ["the other stream's earlier lines", "20.10.24", ["2 a\n", "1 E\n", "3 b\n"], 1],
])("no output is lost with %s on Docker %s", async (_, version, log, requests) => {
  const seen = await follow(version, log);
  const text = log.map((record) => record.slice(2)).join("");
  await expect.poll(() => seen, POLL).toEqual({ text, requests });
});

it.each([
  [[], 0],
  [["4 d"], 1],
  [["4 c\n"], 1],
  [["3 d\n"], 1],
])("a followed log that ends before %j is read again %i times", async (missing, count) => {
  const log = [...LOG, ...missing];
  const records = { "follow=1": LOG, "follow=0": log, "tail=1": log.slice(-1) };
  const options: string[] = [];
  const engine = await serve("26.1.5", ({ url = "" }, response) => {
    const [option, body = []] = Object.entries(records).find(([key]) => url.endsWith(key)) ?? [];
    const State = { Running: options.length === 0 };
    if (option === undefined) return response.end(JSON.stringify({ State }));
    options.push(option);
    return response.end(Buffer.concat(body.map(frameOf)));
  });
  const parts: Buffer[] = [];
  await engine.follow("c", ({ bytes }) => parts.push(bytes), new AbortController());
  expect(parts.join("")).toBe(log.map((record) => record.slice(2)).join(""));
  expect(options.filter((option) => option === "follow=0")).toHaveLength(count);
});
