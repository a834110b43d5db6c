import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobContext, type JobHandlers } from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { interceptAll } from "../support/intercept.ts";
import { memoryStore } from "../support/internal-stores.ts";
import { gate } from "../support/started.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

const CALL_MS = 10;
const JOB_MS = 2_500;

/** A script with one Job, on a store whose calls take time and are logged as they end. */
async function script(handler?: JobHandlers[string]) {
  const log: string[] = [];
  const delayed = (store: InternalStore): InternalStore =>
    interceptAll(store, (name, proceed) => {
      const result = proceed();
      if (!(result instanceof Promise)) return result;
      return result.finally(() => sleep(CALL_MS).then(() => log.push(name)));
    });
  const store = memoryStore(Date.now);
  const w = async ({ signal }: JobContext) => {
    log.push("started");
    await sleep(JOB_MS, undefined, { signal });
  };
  const work = { w: handler ?? w };
  const scheduler = createScheduler({ store: delayed(store), work, graceSeconds: 1 });
  onTestFinished(() => scheduler.stop());
  const reader = createScheduler({ store });
  await reader.enqueue({ work: "w", id: "a" });
  const run = (options?: { maxSeconds: number }) =>
    scheduler.runDue(options).finally(() => log.push("runDue"));
  return { scheduler, reader, log, run };
}

const MOMENTS = [0, JOB_MS].flatMap((from) =>
  Array.from({ length: 25 }, (_, step) => from + step * CALL_MS),
);

it.each([0, 60])("stop with a drain of %i s ends a runDue at any moment", async (drainSeconds) => {
  for (const ms of MOMENTS) {
    const { scheduler, reader, log, run } = await script();
    const running = run();
    if (ms > 0) await sleep(ms);
    await scheduler.stop({ drainSeconds });
    const atStop = [...log];
    const { count } = await running;
    await sleep(2 * JOB_MS);
    expect(atStop, `after ${ms} ms`).toContain("runDue");
    expect(log, `after ${ms} ms`).toEqual(atStop);
    if (drainSeconds === 0) continue;
    const status = count === 0 ? "pending" : "succeeded";
    expect(await reader.job("a"), `after ${ms} ms`).toMatchObject({ status });
  }
});

it("a runDue that is stopped before it begins runs nothing, and is due again at once", async () => {
  const { scheduler, log, run } = await script();
  const [result] = await Promise.all([run(), scheduler.stop()]);
  expect(result).toMatchObject({ count: 0, timedOut: false });
  expect(result.nextDueAt?.getTime()).toBeLessThanOrEqual(Date.now());
  expect(log).not.toContain("started");
});

it("a runDue during a stop runs nothing, and a loop of them does not delay the stop", async () => {
  const { scheduler, reader, log, run } = await script();
  await scheduler.job("a");
  let isStopped = false;
  const stopping = scheduler.stop().then(() => (isStopped = true));
  while (!isStopped) expect(await run()).toMatchObject({ count: 0, timedOut: false });
  await stopping;
  expect(log.slice(log.indexOf("close"))).toEqual(["close", "runDue"]);
  expect(await run()).toMatchObject({ count: 1, timedOut: false });
  expect(await reader.job("a")).toMatchObject({ status: "succeeded" });
});

it("a handler can call runDue during a drain", async () => {
  const { scheduler, reader, run } = await script(() => sleep(JOB_MS).then(() => run()));
  await Promise.all([run(), sleep(500).then(() => scheduler.stop({ drainSeconds: 60 }))]);
  expect(await reader.job("a")).toMatchObject({ status: "succeeded" });
});

it("a drain of a runDue waits for onSucceeded", async () => {
  let hooks = 0;
  const onSucceeded = () => sleep(10_000).then(() => hooks++);
  const { scheduler, run } = await script({ handler: () => sleep(JOB_MS), onSucceeded });
  await Promise.all([run(), sleep(500).then(() => scheduler.stop({ drainSeconds: 60 }))]);
  expect(hooks).toBe(1);
});

it("a runDue that times out at any moment leaves the store alone afterwards", async () => {
  for (const ms of MOMENTS) {
    const { log, run } = await script();
    await run({ maxSeconds: ms / 1000 });
    await sleep(2 * JOB_MS);
    expect(log.at(-1), `after ${ms} ms`).toBe("runDue");
  }
});

it("a runDue decides no schedule during a drain", async () => {
  const { scheduler, reader, run } = await script(() => sleep(120_000));
  await reader.apply({ name: "s", schedule: "* * * * *", jobTemplate: { work: "w" } });
  const running = run();
  await sleep(500);
  await scheduler.stop({ drainSeconds: 600 });
  await running;
  expect(await reader.runs()).toEqual([]);
  await reader.runDue();
  expect(await reader.runs()).not.toEqual([]);
});

it("maxSeconds cuts a drain short", async () => {
  const { scheduler, reader, run } = await script();
  const running = run({ maxSeconds: 1 });
  await sleep(500);
  await scheduler.stop({ drainSeconds: 60 });
  expect(await running).toMatchObject({ count: 1, timedOut: true });
  expect(await reader.job("a")).toMatchObject({ status: "pending" });
});

it.each(["ignores its signal", "awaits stop"])("stop outlasts a handler that %s", async (kind) => {
  const { opened, open } = gate();
  onTestFinished(open);
  const { scheduler, log, run } = await script(() =>
    kind === "awaits stop" ? scheduler.stop() : opened,
  );
  const running = run();
  await sleep(500);
  await scheduler.stop();
  expect(log).toContain("runDue");
  expect(await running).toMatchObject({ count: 1, timedOut: false });
});
