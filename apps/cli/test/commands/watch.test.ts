import { createClient } from "@mesh/protocol";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { newestEvent } from "../../src/follow/events.ts";
import { mesh } from "../support/mesh.ts";
import {
  eventually,
  registerNode,
  runNextTask,
  startTestServer,
  type TestServer,
} from "../support/server.ts";

let server: TestServer;
beforeAll(async () => {
  server = await startTestServer();
});
afterAll(() => server.stop());

const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;

describe("mesh watch", () => {
  it("prints attempts, exits and what was printed, as it happens, until it is asked to stop", async () => {
    await registerNode(server.client, "n1");
    const lines: string[] = [];
    let stop: (signal: string) => void = () => undefined;
    let followed: () => void = () => undefined;
    const following = new Promise<void>((resolve) => (followed = resolve));
    const watching = mesh(["watch", "--server", server.url], {
      terminal: { colour: false, out: (line) => lines.push(line), err: (line) => lines.push(line) },
      stopAsked: () => new Promise((resolve) => (stop = resolve)),
      fetch: (url, init) => {
        if (String(url).includes("waitSeconds=20")) followed();
        return fetch(url, init);
      },
    });
    await following;
    const text = `name: seen\nimage: ${image}\n`;
    await server.mesh(["apply", "-f", "-"], text);
    await runNextTask(server.client, { node: "n1", exitCode: 0, output: "done\nat last\n" });
    await eventually(async () => lines.find((line) => line.includes("at last")));
    stop("SIGINT");
    expect((await watching).exitCode).toBe(0);
    expect(lines.map((line) => line.replace(/^\d\d:\d\d:\d\d \+0[12]:00/, "TIME"))).toEqual([
      `TIME Job default/seen is created: ${image}`,
      "TIME Job default/seen runs on node n1",
      "TIME Job default/seen succeeded after 1 attempt",
      "                │ done",
      "                │ at last",
    ]);
  });
});

it("mesh watch reports that the server has gone, and goes on when it is back", async () => {
  const [printed, errors]: [string[], string[]] = [[], []];
  let stop: (signal: string) => void = () => undefined;
  let failures = 0;
  const watching = mesh(["watch", "--server", server.url], {
    terminal: {
      colour: false,
      out: (line) => printed.push(line),
      err: (line) => errors.push(line),
    },
    stopAsked: () => new Promise((resolve) => (stop = resolve)),
    fetch: async (url, init) => {
      if (!String(url).includes("waitSeconds=20") || failures === 2) return fetch(url, init);
      failures += 1;
      throw Object.assign(new Error("connect"), { code: "ECONNREFUSED" });
    },
  });
  await eventually(async () => errors[0]);
  await server.mesh(["apply", "-f", "-"], `name: meanwhile\nimage: ${image}\n`);
  await eventually(async () =>
    printed.find((line) => line.includes("default/meanwhile is created")),
  );
  stop("SIGINT");
  expect((await watching).exitCode).toBe(0);
  expect(errors).toEqual([`connection refused at ${server.url}; waiting for it`]);
});

describe("newestEvent", () => {
  it("is the id of the last of any number of events, with few requests", async () => {
    for (const last of [0, 1, 2, 3, 7, 8, 9, 1000, 1_000_003]) {
      let asked = 0;
      const respond = async (url: string) => {
        asked += 1;
        const after = Number(new URL(url).searchParams.get("after"));
        const items = after < last ? [{ id: after + 1 }] : [];
        return { status: 200, text: async () => JSON.stringify({ items }) };
      };
      expect(await newestEvent(createClient({ baseUrl: "http://h", fetch: respond }))).toBe(last);
      expect(asked).toBeLessThanOrEqual(2 + 2 * Math.ceil(Math.log2(last + 2)));
    }
  });
});
