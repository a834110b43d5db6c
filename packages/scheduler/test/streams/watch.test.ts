import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { defineWork, type HandlerContext } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { gate } from "../support/started.ts";
import { textOf, watchContract } from "./watch.ts";

watchContract("two stores of a SQLite file", async () => {
  const folder = mkdtempSync(join(tmpdir(), "mesh-scheduler-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return () => sqliteStore(join(folder, "jobs.db"));
});

describe("watch on the test scheduler", () => {
  const START = Date.UTC(2027, 0, 1);
  async function setUp(handler: (context: HandlerContext) => unknown) {
    const work = defineWork({ handler });
    const test = createTestScheduler({ now: new Date(START), work: { work } });
    const { id } = await test.enqueue({ work, id: "job" });
    const seconds = (): number => (test.now.getTime() - START) / 1000;
    return { test, id, work, seconds };
  }

  it("moves the clock only as far as the next entry", async () => {
    const { test, id, work, seconds } = await setUp(async ({ emit, step, receive }) => {
      await emit("a");
      await step("later", () => emit("b"), { delaySeconds: 50 });
      await step("last", () => emit("ask"), { delaySeconds: 50 });
      await emit(await receive("answer", { timeoutSeconds: 3_600 }));
    });
    const seen: string[] = [];
    for await (const entry of test.watch(id, { work })) {
      seen.push(`${textOf(entry)}@${seconds()}`);
      if (textOf(entry) === "ask") await test.send(id, "answer", "yes");
    }
    expect(seen).toEqual(["a@0", "b@50", "ask@100", "yes@100", "succeeded@100"]);
  });

  it("rejects after a minute without an entry", async () => {
    const { test, id, seconds } = await setUp(({ step }) =>
      step("later", () => 1, { delaySeconds: 90 }),
    );
    await expect(test.watch(id).next()).rejects.toMatchObject({ code: "timeout" });
    expect(seconds()).toBe(60);
  });

  it("lets several readers share the clock", async () => {
    const { test, id, seconds } = await setUp(async ({ emit }) => {
      await emit(1);
    });
    const read = () => Array.fromAsync(test.watch(id), textOf);
    expect((await Promise.all([read(), read()])).join()).toBe("1,succeeded,1,succeeded");
    expect(seconds()).toBe(0);
  });

  it("follows a handler that another call runs", async () => {
    const [running, done] = [gate(), gate()];
    const { test, id, seconds } = await setUp(async ({ emit }) => {
      running.open();
      await emit(1).then(() => done.opened);
    });
    const run = test.runDue();
    await running.opened;
    for await (const _ of test.watch(id)) done.open();
    await run;
    expect(seconds()).toBe(0);
  });

  it("refuses the cursor of an earlier Job with the same id and time", async () => {
    const { test, id, work } = await setUp(({ emit }) => emit(1));
    const [first] = await Array.fromAsync(test.watch(id));
    await test.delete(id);
    await test.enqueue({ work, id });
    await expect(test.watch(id, { after: first?.cursor }).next()).rejects.toThrow("earlier one");
  });
});
