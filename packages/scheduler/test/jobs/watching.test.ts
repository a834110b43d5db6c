// When a handler's promises are watched, and that the first Job of a process is like the others.
import { setTimeout } from "node:timers/promises";
import { promiseHooks } from "node:v8";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createScheduler, type HandlerContext, RateLimitError } from "../../src/index.ts";
import { memoryStore } from "../../src/testing.ts";
import { WAIT } from "../support/exchange.ts";
import { schedulerOf } from "../support/one-handler.ts";
import { isBun } from "../support/runtime.ts";

const DAY = { timeoutSeconds: 86_400 };

function countHooks() {
  const { createHook } = promiseHooks;
  const hooks = { made: 0, open: 0 };
  const spy = vi.spyOn(promiseHooks, "createHook").mockImplementation((callbacks) => {
    const stop = createHook(callbacks);
    hooks.made += 1;
    hooks.open += 1;
    return () => {
      hooks.open -= 1;
      stop();
    };
  });
  onTestFinished(() => spy.mockRestore());
  return hooks;
}

describe.skipIf(isBun)("with promise hooks", () => {
  it("a handler without calls turns on no hook and captures no stack", async () => {
    const hooks = countHooks();
    let captures = 0;
    const { run } = schedulerOf(async ({ log, snooze, snoozes }) => {
      const spy = vi.spyOn(Error, "captureStackTrace");
      log(await Promise.resolve("You will receive a parcel for your children"));
      captures += spy.mock.calls.length;
      spy.mockRestore();
      return snoozes === 0 && snooze({ seconds: 1 });
    });
    expect([(await run()).status, hooks.made, captures]).toEqual(["succeeded", 0, 0]);
  });

  it("only the first wait of a process restarts the handler, and leaves no hook on", async () => {
    const hooks = countHooks();
    const runs: string[] = [];
    const store = memoryStore(() => 0);
    const start = () => {
      async function handler({ id, log, receive }: HandlerContext) {
        runs.push(id);
        log("asking");
        await receive("answer", DAY);
      }
      return createScheduler({ store, work: { a: { handler } }, onEvent() {} });
    };
    const first = start();
    await first.enqueueMany(["x", "y"].map((id) => ({ work: "a", id })));
    await first.runDue({ concurrency: 1 });
    expect([(await first.job("x"))?.logs?.length, hooks.open]).toEqual([1, 0]);
    await first.promote("y");
    await start().runDue();
    expect(runs).toEqual(["x", "x", "y", "y"]);
  });

  it("a handler whose waits are over at once runs once", async () => {
    let runs = 0;
    const { run } = schedulerOf(async ({ step, receive }) => {
      runs += 1;
      await step("now", () => {}, { delaySeconds: 0 });
      await receive("stop", { timeoutSeconds: 0 });
      await Promise.race([receive("cancel", DAY), step("work", () => setTimeout(10))]);
    });
    expect([(await run()).status, runs]).toEqual(["succeeded", 1]);
  });

  it("a restart repeats no step whose error has an unlisted class", async () => {
    class Declined extends Error {}
    let charges = 0;
    const { test } = schedulerOf(async ({ step, receive }) => {
      await step("card", () => Promise.reject(new Declined(`${++charges}`))).catch(String);
      await receive("shipped", DAY);
    });
    await test.enqueue({ work: "a" });
    await test.runDue();
    expect(charges).toBe(1);
  });

  it("a branch that outlives a restart is no unhandled rejection, and runs no step", async () => {
    let [asks, ends] = [0, 0];
    const { run } = schedulerOf(async ({ step, receive }) => {
      const ask = async () => [await setTimeout(50), await step("ask", () => ++asks)];
      const asking = (async () => {
        try {
          await ask();
        } finally {
          await setTimeout(5);
          ends += 1;
        }
      })();
      await receive("answer", DAY);
      await asking;
    });
    await run();
    await expect.poll(() => [asks, ends], WAIT).toEqual([1, 3]);
  });

  it("steps without any wait keep the winner of their race after an interruption", async () => {
    const winners: unknown[] = [];
    const { run } = schedulerOf(async ({ step }) => {
      const road = setTimeout(20).then(() => step("road", () => "road"));
      const rail = step("rail", () => vi.waitUntil(() => winners.length, WAIT).then(() => "rail"));
      winners.push(await Promise.race([road, rail]));
      await rail;
      if (winners.length === 1) throw new RateLimitError({ seconds: 1 });
    });
    await run();
    expect(winners).toEqual(["road", "road"]);
  });

  it("a query beside a wait is awaited after a long stretch of code without calls", async () => {
    const { test, run } = schedulerOf(async ({ step, receive }) => {
      for (let i = 0; i < 5_000; i += 1) await null;
      const ask = async () => [await setTimeout(50), await step("ask", () => test.now.getTime())];
      return (await Promise.all([ask(), receive("answer", DAY)]))[0][1];
    });
    expect((await run()).result).toBe(0);
  });

  it("a pool that awaits each of its functions gets no warning", async () => {
    const { run, warnings } = schedulerOf(async ({ step }) => {
      const send = async (n: number) => [await step(`${n}`, () => n, { delaySeconds: n })];
      const pool = new Set<Promise<unknown>>();
      for (const n of [1, 2, 3, 4]) {
        const member: Promise<unknown> = send(n).then(() => pool.delete(member));
        if (pool.add(member).size === 2) await Promise.race(pool);
      }
      await Promise.all(pool);
    });
    expect([(await run()).status, warnings()]).toEqual(["succeeded", []]);
  });
});
