import { Writable } from "node:stream";
import { describe, expect, it } from "vitest";
import { ofScheduler } from "../../src/events/feed.ts";
import { bufferLines, createLog } from "../../src/observability/log.ts";
import {
  advanceWith,
  type Bench,
  IMAGE,
  MINUTE,
  nodeRequest,
  refusalOf,
  SECOND,
  startBench,
  withHost,
} from "../support/harness.ts";
import { openInbox } from "../support/receiver.ts";
import { late, minutely } from "../support/schedules.ts";

interface Line {
  readonly level: number;
  readonly msg: string;
  readonly [field: string]: unknown;
}

/** A log whose lines can be read. */
function openLog() {
  const texts: string[] = [];
  const log = createLog("trace", { write: (text: string) => void texts.push(text) });
  return { log, texts, lines: () => texts.map((text) => JSON.parse(text) as Line) };
}

const WARN = 40;
const get = ({ app }: Bench, url: string, headers: Record<string, string> = {}) =>
  app.inject({ url, headers: { host: "127.0.0.1", ...headers } });

describe("what the log says of requests", () => {
  it("a refused one has a line, found by the id in its response", async () => {
    const { log, lines } = openLog();
    const bench = await startBench({ log });
    const response = await get(bench, "/v1/namespaces/default/jobs/nope?token=secret");
    const requestId = response.headers["x-request-id"];
    expect(requestId).toMatch(/^[0-9a-f-]{36}$/);
    const [line, ...others] = lines().filter((one) => one.requestId === requestId);
    expect(others).toEqual([]);
    expect(line).toMatchObject({
      level: WARN,
      msg: "request rejected",
      method: "GET",
      code: "shape.unknown-key",
      path: "/v1/namespaces/default/jobs/nope",
      status: 400,
    });
  });

  it.each([
    ["abc-123", true],
    ["a b", false],
    ['"}{"', false],
    ["x".repeat(101), false],
  ])("the caller's own id %j is taken: %s", async (id, isTaken) => {
    const bench = await startBench();
    for (const url of ["/v1/health", "/v1/nope", "/v1/namespaces/%zz"]) {
      const { headers } = await get(bench, url, { "x-request-id": id });
      expect(headers["x-request-id"] === id, url).toBe(isTaken);
      expect(headers["x-request-id"]).toBeDefined();
    }
  });

  it("a failed one has its error, without what the driver knows of the values", async () => {
    const { log, texts, lines } = openLog();
    const bench = await startBench({ log });
    const cause = Object.assign(new Error("syntax"), { where: 'JSON data: {"value":"hunter2"}' });
    bench.store.listJobs = () => Promise.reject(cause);
    expect((await refusalOf(bench.mesh.jobs("default"))).status).toBe(500);
    expect(lines().at(-1)).toMatchObject({ level: 50, code: "internal", err: { type: "Error" } });
    expect(texts.join()).not.toContain("hunter2");
  });
});

describe("what the log says of runs and nodes", () => {
  it("the name of a run finds its history, failures as warnings", async () => {
    const { log, texts } = openLog();
    const bench = await withHost({ log });
    const { mesh, host } = bench;
    const jobTemplate = { image: IMAGE, backoffLimit: 1 };
    await mesh.createCronJob("default", { ...minutely, jobTemplate });
    await advanceWith(bench, host, MINUTE);
    for (const exitCode of [3, 4]) {
      const [task] = await host.tasks();
      const { taskId = "" } = task ?? {};
      await host.report(taskId, { status: "running" });
      await host.report(taskId, { status: "stopped", exitCode });
      await advanceWith(bench, host, 30 * SECOND);
    }
    const story = texts.filter((text) => text.includes("report-202610131201"));
    const lines = story.map((text) => JSON.parse(text) as Line);
    expect(lines.map(({ event, level }) => [event, level])).toEqual([
      ["run.created", 30],
      ["attempt.started", 30],
      ["job.retried", WARN],
      ["attempt.started", 30],
      ["job.failed", WARN],
    ]);
    for (const line of lines) {
      expect(line).toMatchObject({ jobId: "report-202610131201", schedule: "report" });
    }
    expect(lines[1]).toMatchObject({ node: "a", attempt: 1 });
    expect(story.at(-1)).toContain("report-202610131201 failed, because");
  });

  it("a lost node is a warning with its name", async () => {
    const { log, lines } = openLog();
    const bench = await withHost({ log });
    await bench.advance(MINUTE);
    expect(lines().filter(({ event }) => event === "node.lost")).toMatchObject([
      { level: WARN, node: "a" },
    ]);
  });

  it("a full disk is named as such", async () => {
    const { log, lines } = openLog();
    const bench = await startBench({ log });
    const message = "SQLite: database or disk is full\nhelp: free disk space: nothing was stored";
    bench.fleet.feed.emit(ofScheduler({ type: "store.unreachable", at: 0, message }));
    expect(lines().at(-1)).toMatchObject({
      level: 50,
      msg: expect.stringContaining("database or disk is full; help: free disk space"),
    });
  });
});

it("no token and no secret is ever in the log", async () => {
  const { log, texts } = openLog();
  const tokens = ["operator-token-0123456789", "node-a-token-0123456789ab", "wrong-token-0123456"];
  const [operatorToken = "", a = ""] = tokens;
  const inbox = await openInbox();
  inbox.respond = (response) => response.destroy();
  const url = new URL("/hunter2", inbox.url);
  const notify = [{ url: url.href, headers: { key: "hunter2" } }];
  const bench = await startBench({
    log,
    notify,
    auth: { devMode: false, operatorToken, nodeTokens: { a } },
  });
  const send = async (token: string, method: "PUT" | "POST", url: string, payload: unknown) => {
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    const body = typeof payload === "string" ? payload : JSON.stringify(payload);
    return (await bench.app.inject({ method, url, headers, payload: body })).statusCode;
  };
  const secrets = "/v1/namespaces/default/secrets";
  const values = { value: "hunter2" };
  expect(await send(operatorToken, "PUT", `${secrets}/s`, { values })).toBe(200);
  const env = {
    name: "x",
    image: IMAGE,
    environment: { KEY: "hunter2" },
    secrets: [{ name: "s" }],
  };
  for (const token of tokens) {
    await send(token, "PUT", `${secrets}/s`, { values, hunter2: "hunter2" });
    await send(token, "PUT", `${secrets}/s`, '{"values": hunter2');
    await send(token, "PUT", `${secrets}/s`, '{"values": {"hunter2": "hunter2", "hunter2": 1}}');
    await send(token, "POST", "/v1/namespaces/default/jobs", { kind: "Job", ...env });
    await send(token, "POST", "/v1/namespaces/default/jobs", { ...env, environment: ["hunter2"] });
    await send(token, "POST", "/v1/agent/register", { ...nodeRequest("a"), hunter2: "hunter2" });
    await send(token, "POST", "/v1/agent/register", nodeRequest("a"));
  }
  await send(operatorToken, "POST", "/v1/namespaces/default/cronjobs", minutely);
  await bench.settle();
  await late(bench, 5 * MINUTE);
  expect(texts.join()).toContain(`could not notify ${url.host}`);
  expect(texts.length).toBeGreaterThan(20);
  expect(texts.filter((text) => /hunter2|token-0123/.test(text))).toEqual([]);
});

describe("the lines of a log", () => {
  /** A reader that takes nothing until it is let go. */
  function openReader() {
    const taken: string[] = [];
    let goOn = (): void => undefined;
    let isBlocked = true;
    const output = new Writable({
      decodeStrings: false,
      write(text: string, _, done) {
        taken.push(text);
        if (isBlocked) goOn = done;
        else done();
      },
    });
    const letGo = (): void => {
      isBlocked = false;
      goOn();
    };
    return { output, letGo, lines: () => taken.join("").split("\n").slice(0, -1) };
  }
  const line = `${"x".repeat(1023)}\n`;

  it("all that is written in one turn goes together, and settling waits for it", async () => {
    const { output, letGo, lines } = openReader();
    letGo();
    const log = bufferLines(output);
    for (let i = 0; i < 3; i += 1) log.write(`${i}\n`);
    expect(lines()).toEqual([]);
    await log.settled();
    expect(lines()).toEqual(["0", "1", "2"]);
  });

  it("a slow reader costs 8 MiB at most, and dropped lines are counted", async () => {
    const { output, letGo, lines } = openReader();
    const log = bufferLines(output);
    for (let i = 0; i < 10_000; i += 1) log.write(line);
    await new Promise((resolve) => setImmediate(resolve));
    expect(output.writableLength).toBeLessThanOrEqual(8 * 1024 * 1024);
    letGo();
    await log.settled();
    log.write("last\n");
    await log.settled();
    const read = lines();
    const missed = 10_000 - read.filter((one) => one.startsWith("x")).length;
    expect(missed).toBeGreaterThan(1000);
    expect(read.filter((one) => one.includes(`${missed} lines were dropped`))).toHaveLength(1);
    expect(read.at(-1)).toBe("last");
  });
});
