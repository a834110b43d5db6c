import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobContext } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { exchangeContract, sqlExchangeContract } from "../contracts/exchange.ts";
import type { StoreAt } from "../contracts/flow.ts";
import { START } from "../support/exchange.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

const sqlite: StoreAt = (now) => sqliteStore(":memory:", { now });

exchangeContract("SQLite", sqlite);
sqlExchangeContract("SQLite", sqlite);

it.each([0, 1])("the test scheduler starts no Job at its deadline after %i attempts", async (n) => {
  const calls: string[] = [];
  const handler = ({ input }: JobContext<string>) => {
    calls.push(input);
    if (input === "late") throw new Error("failed");
  };
  const rateLimit = { starts: n + 1, perSeconds: 3_600 };
  const test = createTestScheduler({ now: START, work: { a: { rateLimit, handler } } });
  const retried = { backoffLimit: 1, backoff: { kind: "Constant", delaySeconds: 5 } } as const;
  await test.enqueue({
    work: "a",
    id: "late",
    input: "late",
    ...retried,
    activeDeadlineSeconds: 10,
  });
  if (n > 0) await test.runDue();
  await test.pauseWork("a", { until: START + 10_000 });
  // It gets the last start of the window only if the late Job has not spent that.
  await test.enqueue({ work: "a", input: "next", startAt: START + 10_000 });
  await test.runUntil(START + 10_000);
  expect(calls).toEqual([...Array(n).fill("late"), "next"]);
  expect(await test.job("late")).toMatchObject({ status: "failed", attempts: n });
});

it.each([0, 1.5, 1001, "false", null, {}])("start refuses prefetch: %j", async (prefetch) => {
  const scheduler = createScheduler({ store: memoryStore(Date.now), work: { a() {} } });
  onTestFinished(() => scheduler.stop());
  await expect(scheduler.start({ prefetch } as never)).rejects.toMatchObject({
    code: "invalidArgument",
    message: expect.stringContaining("prefetch"),
  });
  expect(await scheduler.workers()).toEqual([]);
});

it("start and runDue of one scheduler share perProcess", async () => {
  let [running, most] = [0, 0];
  const handler = async () => {
    most = Math.max(most, ++running);
    await new Promise((resolve) => setTimeout(resolve, 100));
    running -= 1;
  };
  const work = { a: { concurrency: { perProcess: 2 }, handler } };
  const scheduler = createScheduler({ store: sqliteStore(":memory:"), work, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  const jobs = await scheduler.enqueueMany(Array(12).fill({ work: "a" }));
  await Promise.all([scheduler.start(), scheduler.runDue(), scheduler.runDue()]);
  for (const { id } of jobs) await scheduler.waitFor(id);
  expect(most).toBe(2);
});
