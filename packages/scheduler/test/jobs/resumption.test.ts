import { readFile } from "node:fs/promises";
import { setTimeout } from "node:timers/promises";
import { compileFunction } from "node:vm";
import { expect, it } from "vitest";
import { defineWork, type HandlerContext } from "../../src/index.ts";
import { sqliteStore } from "../../src/sqlite.ts";
import { createTestScheduler, memoryStore } from "../../src/testing.ts";
import { resumptionContract } from "../contracts/resumption.ts";

resumptionContract("memory", memoryStore);
resumptionContract("SQLite", (now) => sqliteStore(":memory:", { now }));

const DAY = { timeoutSeconds: 86_400 };

function schedulerOf(handler: (context: HandlerContext) => unknown) {
  const test = createTestScheduler({ now: 0, work: { a: { handler } } });
  const warnings = () => test.events.filter(({ type }) => type === "worker.warning");
  const run = async (input?: unknown) =>
    test.waitFor((await test.enqueue({ work: "a", input })).id, { timeoutSeconds: 1e7 });
  return { test, run, warnings: () => warnings().map(({ code }) => code) };
}

it.each([
  [1_000, "succeeded"],
  [1_001, "failed"],
])("%d calls that all wait leave the Job %s", async (length, status) => {
  const { run } = schedulerOf(async ({ receive }) => {
    const waits = Array.from({ length }, (_, i) => receive(`device ${i}`, DAY));
    await Promise.all(waits);
  });
  expect((await run()).status).toBe(status);
});

it("a handler that waits for the first time after many runs still runs each branch", async () => {
  const asked: number[] = [];
  const { test, run } = schedulerOf(async ({ input, step, receive }) => {
    if (!input) return;
    const ask = () => step("ask", () => asked.push(test.now.getTime()));
    await Promise.all([setTimeout(30).then(ask), receive("answer", DAY).then(String)]);
  });
  for (let i = 0; i < 30; i += 1) await run();
  expect([(await run(true)).status, asked]).toEqual(["succeeded", [0]]);
  // Only its first wait needs a further run.
  await run(true);
  expect(test.events.filter(({ type }) => type === "job.snoozed")).toHaveLength(3);
});

/** A package that runs one function at a time, and holds a promise of its own for each. */
const inTurn = compileFunction(
  `const starts = [];
  const all = keys.map((key) => new Promise((resolve) => starts.push(resolve))
    .then(() => run(key)).finally(() => starts.shift()?.()));
  starts.shift()();
  return all;`,
  ["keys", "run"],
  { filename: "/app/node_modules/in-turn/index.js" },
);
const withTimeout = (promise: Promise<unknown>) =>
  new Promise((resolve, reject) => promise.then(resolve, reject));

it.each<[string, (wait: (key: string) => Promise<unknown>) => Promise<unknown>]>([
  ["a package that limits calls", (wait) => Promise.all(inTurn([..."abc"], wait))],
  ["a wrapper of its own", (wait) => withTimeout(wait("a"))],
  ["a file that was read", (wait) => readFile(import.meta.filename).then(() => wait("a"))],
  ["a body that was not read", async (wait) => [await fetch("data:,a"), await wait("a")]],
  ["a timer that has lost", (wait) => Promise.race([setTimeout(20_000), 1]).then(() => wait("a"))],
])("a wait is suspended without a warning behind %s", async (_, around) => {
  const { run, warnings } = schedulerOf(async ({ receive }) => {
    await around((key) => receive("answer", { ...DAY, key }));
  });
  expect([(await run()).status, warnings()]).toEqual(["succeeded", []]);
});

it("a promise that never ends delays the race of a wait, with a warning", async () => {
  const { run, warnings } = schedulerOf(({ receive }) =>
    Promise.race([new Promise(() => {}), receive("answer", DAY)]),
  );
  expect([(await run()).status, warnings()]).toEqual(["succeeded", ["awaitOutsideStep"]]);
});

it("the next round of a loop goes on with a wait that has lost", async () => {
  const { test } = schedulerOf(async ({ receive }) => {
    const items: unknown[] = [];
    while (items.at(-1) !== "stop") {
      const item = receive("item", { ...DAY, key: `${items.length}` });
      items.push(await Promise.race([receive("stop", DAY), item]));
    }
    return items;
  });
  const { id } = await test.enqueue({ work: "a" });
  for (const name of ["item", "item", "stop"]) {
    await test.send(id, name, name);
    await test.runDue();
  }
  expect((await test.job(id))?.result).toEqual(["item", "item", "stop"]);
});

it("a stored delay holds after a deploy has removed the option", async () => {
  let options: object = { delaySeconds: 60 };
  const { test } = schedulerOf(({ step }) => step("a", () => test.now.getTime(), options));
  const { id } = await test.enqueue({ work: "a" });
  await test.runDue();
  options = {};
  await test.promote(id);
  expect((await test.waitFor(id)).result).toBe(60_000);
});

it.each([
  [[1], "/work/a/errors/0"],
  [[class A {}, class A {}], "two classes"],
])("the option errors refuses %j", (errors, message) => {
  const a = defineWork({ errors: errors as never, handler() {} });
  expect(() => createTestScheduler({ now: 0, work: { a } })).toThrow(message);
});
