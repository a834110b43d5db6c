import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobHandlers, type SchedulerEvent } from "../../src/index.ts";
import { hasWork } from "../../src/stores/wakes.ts";
import { START } from "../support/exchange.ts";
import type { StoreAt } from "./flow.ts";

/** Outcomes that others need, and dependencies that do not succeed. */
export function dependenciesContract(name: string, storeAt: StoreAt): void {
  describe(`an outcome on ${name}`, () => outcomes(storeAt));
  describe(`a failed dependency on ${name}`, () => failures(storeAt));
}

const HOUR = 3_600;
const part = (id: string, delaySeconds = 0) => ({
  work: "part",
  id,
  delaySeconds,
  ttlSecondsAfterFinished: 0,
});
const merge = (after: string[], fields: object = {}) => ({
  work: "merge",
  id: "m",
  after,
  ...fields,
});

/** A `part` returns its id, unless that is among the `broken`. A `merge` reads the part `a`. */
function worldOf(storeAt: StoreAt) {
  let now = START;
  const events: SchedulerEvent[] = [];
  const hooks: unknown[] = [];
  const broken = new Set(["bad", "worse"]);
  const work: JobHandlers = {
    part: {
      handler: ({ runId }) => (broken.has(runId) ? Promise.reject(new Error("no font")) : runId),
    },
    merge: {
      handler: async () => (await scheduler.job("a"))?.result,
      onFailed: (failure) => void hooks.push(failure),
    },
    parent: { handler: ({ children }) => children("parts", [part("a"), part("b", 2 * HOUR)]) },
  };
  const store = storeAt(() => now);
  const scheduler = createScheduler({ store, work, onEvent: (event) => void events.push(event) });
  onTestFinished(() => scheduler.stop());
  /** Runs what is due so many seconds later, and returns the status of `m`. */
  const run = async (seconds = 0) => {
    now += seconds * 1000;
    await scheduler.runDue();
    return (await scheduler.job("m"))?.status;
  };
  const skip = (seconds: number) => {
    now += seconds * 1000;
  };
  const blocked = () => events.filter(({ type }) => type === "job.blocked");
  const isIdle = async () => !hasWork(await store.wakes.pending());
  return { scheduler, store, broken, hooks, run, skip, blocked, isIdle };
}

function outcomes(storeAt: StoreAt): void {
  it("is followed, although the dependent changes while it is being unblocked", async () => {
    const { scheduler, store, run } = worldOf(storeAt);
    const { commit } = store.wakes;
    let changes = 0;
    store.wakes.commit = async (change) => {
      if (change.writes?.length && ++changes === 1)
        await scheduler.reschedule("m", { priority: 1 });
      return commit(change);
    };
    const dependent = { ...merge(["bad"]), onDependencyFailure: "Continue" } as const;
    await scheduler.enqueueMany([{ ...part("bad"), backoffLimit: 0 }, dependent]);
    expect([await run(), changes]).toEqual(["succeeded", 2]);
  });

  it.each([
    ["dependent", [part("a"), part("b", 2 * HOUR), merge(["a", "b"])], "a"],
    ["parent", [{ work: "parent", id: "m" }], [{ result: "a" }, { result: "b" }]],
  ])("and its id are kept until its %s has ended", async (_, jobs, result) => {
    const { scheduler, run, skip } = worldOf(storeAt);
    await scheduler.enqueueMany(jobs);
    await run();
    skip(HOUR);
    expect(await scheduler.enqueue(part("a"))).toMatchObject({ isNew: false });
    expect(await scheduler.enqueue({ ...part("a"), unique: "k" })).toMatchObject({ isNew: false });
    await run();
    await run(HOUR);
    expect(await scheduler.job("m")).toMatchObject({ result });
    await run(2 * HOUR);
    expect(await scheduler.job("a")).toBeUndefined();
  });

  it("outlasts the history limit of its schedule", async () => {
    const { scheduler, run } = worldOf(storeAt);
    await scheduler.apply({
      name: "s",
      schedule: "0 * * * *",
      successfulJobsHistoryLimit: 1,
      jobTemplate: { work: "part" },
    });
    await run(HOUR);
    const id = (await scheduler.jobs({ work: "part" })).items[0]?.id as string;
    await scheduler.enqueue(merge([id], { delaySeconds: 2 * HOUR }));
    await run(HOUR);
    expect(await scheduler.job(id)).toBeDefined();
    await run(HOUR);
    await run(HOUR);
    expect(await scheduler.job(id)).toBeUndefined();
  });

  it("cannot be deleted under an unfinished parent", async () => {
    const { scheduler, run } = worldOf(storeAt);
    await scheduler.enqueue({ work: "parent", id: "m" });
    await run();
    await expect(scheduler.delete("a")).rejects.toThrow("its parent m still needs its outcome");
    expect(await scheduler.deleteMany({ status: "succeeded" })).toEqual({ count: 0 });
    await scheduler.cancel("m");
    expect(await scheduler.delete("a")).toBe(true);
  });
}

function failures(storeAt: StoreAt): void {
  it("is reported once, also if it came first, and is kept while it blocks", async () => {
    const { scheduler, run, blocked, isIdle } = worldOf(storeAt);
    await scheduler.enqueue({ work: "part", id: "bad" });
    await run();
    await scheduler.enqueueMany([part("a", 90), part("worse", 60), merge(["a", "bad", "worse"])]);
    for (const seconds of [0, 60, 60, 240 * HOUR, HOUR]) expect(await run(seconds)).toBe("pending");
    expect(blocked().map(({ message }) => message)).toEqual([
      "m is blocked, because its dependency bad failed: retry bad, or cancel m",
      "m is blocked, because its dependency worse failed: retry worse, or cancel m",
    ]);
    await scheduler.cancel("m");
    expect(await isIdle()).toBe(true);
  });

  it("fails a Job with Fail, whose retry waits again", async () => {
    const { scheduler, run, broken, hooks, blocked, isIdle } = worldOf(storeAt);
    const fields = { onDependencyFailure: "Fail", backoffLimit: 3 };
    await scheduler.enqueueMany([part("a", 2 * HOUR), part("bad"), merge(["a", "bad"], fields)]);
    expect(await run()).toBe("failed");
    expect((await scheduler.job("m"))?.message).toContain("its dependency bad failed");
    expect([hooks.length, blocked().length, await isIdle()]).toEqual([1, 0, true]);
    await scheduler.retry("m");
    expect(await run(HOUR)).toBe("failed");
    broken.clear();
    expect(await scheduler.retryMany({ status: "failed" })).toEqual({ count: 2 });
    expect(await run()).toBe("pending");
    expect(await run(HOUR)).toBe("succeeded");
  });

  it.each([
    ["a", "bad"],
    ["bad", "a"],
  ])("starts a Job with Continue after a cancelled one, %s and %s", async (first, last) => {
    const { scheduler, run, blocked, isIdle } = worldOf(storeAt);
    const job = merge(["a", "bad", "c"], { onDependencyFailure: "Continue" });
    await scheduler.enqueueMany([part(first), part(last, 60), part("c"), job]);
    await scheduler.cancel("c");
    expect([await run(), await run(60)]).toEqual(["pending", "succeeded"]);
    expect([blocked().length, await isIdle()]).toEqual([0, true]);
  });

  it.each([
    [{ after: undefined, onDependencyFailure: "Fail" }, "needs after"],
    [{ onDependencyFailure: "Skip" }, "Continue"],
  ])("refuses %j", async (fields, text) => {
    await expect(worldOf(storeAt).scheduler.enqueue(merge([], fields))).rejects.toThrow(text);
  });
}
