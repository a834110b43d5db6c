import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import {
  createScheduler,
  type Handlers,
  type Scheduler,
  type SchedulerEvent,
} from "../../src/index.ts";
import { endOf, sendEvents } from "../../src/jobs/transitions.ts";
import { readJob } from "../../src/model/job-state.ts";
import { queuedFrom } from "../../src/model/phase.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { claimJobs } from "../support/claims.ts";

import { gate } from "../support/started.ts";
import { waitUntil } from "../support/time.ts";

/** One kind of store, as the tests below need it. */
export interface StoreUnderTest {
  /** The store, open. */
  readonly store: InternalStore;
  /** Runs a caller's transaction, which ends with `end`. */
  transact(
    end: "commit" | "rollback",
    work: (transaction: unknown) => Promise<void>,
  ): Promise<void>;
  end(): Promise<void>;
}

/** Starts schedulers that record their events and stop with the test. */
export const starterOf =
  (store: () => InternalStore) =>
  async <W extends Handlers>(
    work: W,
    { concurrency, ...options }: { graceSeconds?: number; concurrency?: number } = {},
  ): Promise<{ scheduler: Scheduler<W>; events: SchedulerEvent[] }> => {
    const events: SchedulerEvent[] = [];
    const onEvent = (event: SchedulerEvent) => void events.push(event);
    const scheduler = createScheduler({ store: store(), work, onEvent, ...options });
    await scheduler.start({ concurrency });
    onTestFinished(() => scheduler.stop());
    return { scheduler, events };
  };

/** The life cycle of Jobs, on every store. */
export function jobContract(name: string, make: () => Promise<StoreUnderTest>): void {
  describe(name, () => {
    let under: StoreUnderTest;
    beforeAll(async () => {
      under = await make();
    });
    afterAll(() => under.end());

    const started = starterOf(() => under.store);

    it("a Job runs once, however often its id is enqueued", async () => {
      const done: unknown[] = [];
      const { scheduler, events } = await started({
        mail: ({ input, runId }: { input: string; runId: string }) => done.push([runId, input]),
      });
      const job = { work: "mail", id: "invoice-17", input: "a" } as const;
      const twice = [job, { ...job, input: "other" }].map((one) => scheduler.enqueue(one));
      const views = await Promise.all(twice);
      expect(views.map(({ isNew }) => isNew)).toEqual([true, false]);
      await waitUntil(() => events.some(({ type }) => type === "job.succeeded"));
      const again = await scheduler.enqueue({ ...job, input: "b" });
      expect(again).toMatchObject({ isNew: false, status: "succeeded" });
      expect(done).toEqual([["invoice-17", "a"]]);
    });

    it("a failure is retried up to backoffLimit, and each error is stored", async () => {
      const attempts: number[] = [];
      const { scheduler, events } = await started({
        fail: ({ attempt }: { attempt: number }) => {
          attempts.push(attempt);
          throw new Error(`no ${attempt}`);
        },
      });
      const { id } = await scheduler.enqueue({ work: "fail", backoffLimit: 2 });
      await waitUntil(() => events.some(({ type }) => type === "job.failed"));
      expect(attempts).toEqual([1, 2, 3]);
      const [record] = await under.store.loadJobs([{ namespace: "default", id }]);
      const { tasks } = readJob(record as never);
      expect(tasks.map(({ message }) => message?.split("\n")[0])).toEqual(
        [1, 2, 3].map((attempt) => `Error: no ${attempt}`),
      );
    });

    it("a cancellation and a deadline each abort the handler's signal", async () => {
      const reasons: string[] = [];
      const { scheduler, events } = await started({
        wait: ({ signal }: { signal: AbortSignal }) =>
          new Promise((_, reject) => {
            signal.addEventListener("abort", () => {
              reasons.push(signal.reason.code);
              reject(signal.reason);
            });
          }),
      });
      const { id } = await scheduler.enqueue({ work: "wait" });
      const isRunning = async () =>
        (await under.store.loadJobs([{ namespace: "default", id }]))[0]?.status === "running";
      await waitUntil(isRunning);
      expect(await scheduler.job(id)).toMatchObject({ status: "running", attempts: 1 });
      expect(await scheduler.cancel(id)).toBe(true);
      expect(await scheduler.cancel(id)).toBe(false);
      await waitUntil(async () => (await scheduler.job(id))?.endedAt);
      expect(await scheduler.job(id)).toMatchObject({ work: "wait", status: "cancelled" });
      expect(await scheduler.job("nobody")).toBeUndefined();
      await scheduler.enqueue({ work: "wait", attemptDeadlineSeconds: 1 });
      await waitUntil(() => events.some(({ type }) => type === "job.failed"));
      expect(reasons).toEqual(["cancelled", "deadline"]);
    });

    it("a stopping process releases its Jobs, which costs no attempt", async () => {
      const first = await started(
        { slow: ({ signal }: { signal: AbortSignal }) => until(signal) },
        { graceSeconds: 5 },
      );
      const { id } = await first.scheduler.enqueue({ work: "slow" });
      const recordOf = async () => (await under.store.loadJobs([{ namespace: "default", id }]))[0];
      await waitUntil(async () => (await recordOf())?.status === "running");
      await first.scheduler.stop({ drainSeconds: 0 });
      expect(await recordOf()).toMatchObject({ status: "pending" });
      const attempts: number[] = [];
      const second = await started({
        slow: ({ attempt }: { attempt: number }) => attempts.push(attempt),
      });
      await waitUntil(() => second.events.some(({ type }) => type === "job.succeeded"));
      expect(readJob((await recordOf()) as never).job).toMatchObject({ attempts: 1 });
      // The released attempt does not count.
      expect(attempts).toEqual([1]);
    });

    it("the Job of a dead process is reclaimed when its lease expires", async () => {
      const store = under.store;
      const dead = createScheduler({ store, work: { orphan: () => undefined } });
      onTestFinished(() => dead.stop());
      const { id } = await dead.enqueue({ work: "orphan" });
      const request = { works: ["orphan"], worker: "dead", limit: 5, leaseMs: 300 };
      expect(await claimJobs(store, request)).toMatchObject([{ id, worker: "dead" }]);
      expect(await claimJobs(store, request)).toEqual([]);
      const { events } = await started({ orphan: () => undefined });
      await waitUntil(() => events.some(({ type }) => type === "job.succeeded"));
    });

    it("stopping a scheduler twice leaves the store open for its other users", async () => {
      const scheduler = createScheduler({ store: under.store });
      await scheduler.schedules();
      await Promise.all([scheduler.stop(), scheduler.stop()]);
      expect(await under.store.loadJobs([{ namespace: "default", id: "none" }])).toEqual([]);
    });

    it("the lease of a finished Job is not renewed", async () => {
      const store = under.store;
      const { scheduler, events } = await started({ quick: () => undefined });
      const { id } = await scheduler.enqueue({ work: "quick" });
      await waitUntil(() => events.some(({ jobId }) => jobId === id));
      const ended = await store.loadJobs([{ namespace: "default", id }]);
      expect(ended).toMatchObject([{ status: "succeeded" }]);
      expect(await store.keepJobs(ended, 1000)).toEqual([]);
      expect(await store.loadJobs(ended)).toEqual(ended);
    });

    it("a process that is never idle also reclaims the Job of a dead one", async () => {
      const store = under.store;
      const caller = createScheduler({ store, work: { abandoned: () => undefined } });
      onTestFinished(() => caller.stop());
      await caller.enqueue({ work: "abandoned" });
      await claimJobs(store, { works: ["abandoned"], worker: "dead", limit: 1, leaseMs: 300 });
      let isTaken = false;
      const work = {
        abandoned: () => {
          isTaken = true;
        },
        busy: async (): Promise<unknown> => isTaken || scheduler.enqueue({ work: "busy" }),
      };
      const { scheduler } = await started(work, { concurrency: 1 });
      await Promise.all([1, 2, 3].map(() => scheduler.enqueue({ work: "busy" })));
      await waitUntil(() => isTaken);
    });

    it("a Job whose id is enqueued many times at once runs once", async () => {
      const done: string[] = [];
      const work = { once: ({ runId }: { runId: string }) => done.push(runId) };
      const { scheduler, events } = await started(work);
      await scheduler.enqueue({ work: "once", id: "first" });
      await waitUntil(() => done.length === 1);
      const same = Array.from({ length: 20 }, () =>
        scheduler.enqueue({ work: "once", id: "same" }),
      );
      const views = await Promise.all(same);
      expect(views.filter(({ isNew }) => isNew)).toHaveLength(1);
      await waitUntil(() => events.length === 2);
      expect(done).toEqual(["first", "same"]);
    });

    it("of two concurrent events of a Job, the second applies to the result of the first", async () => {
      const { store } = under;
      const caller = createScheduler({ store });
      onTestFinished(() => caller.stop());
      await caller.enqueue({ work: "contested" });
      const request = { works: ["contested"], worker: "me", limit: 1, leaseMs: 60_000 };
      const [record] = await claimJobs(store, request);
      const one = { record: record as JobRecord, state: readJob(record as JobRecord) };
      const events: SchedulerEvent[] = [];
      const runtime = runtimeOf({ store, onEvent: (event) => void events.push(event) });
      const success = { status: "stopped", exitCode: 0 } as const;
      const failure = { status: "failed", exitCode: 1 } as const;
      const ends = [success, failure].map((ending) => endOf(one, ending, store.now()));
      expect((await sendEvents(runtime, ends)).map((sent) => sent?.wasIgnored)).toEqual([
        false,
        true,
      ]);
      expect(events.map(({ type }) => type)).toEqual(["job.succeeded"]);
    });

    it("a Job that failed by its deadline stays failed when its handler returns later", async () => {
      const { open, opened } = gate();
      const work = { stubborn: () => opened };
      const { scheduler, events } = await started(work);
      const { id } = await scheduler.enqueue({ work: "stubborn", activeDeadlineSeconds: 1 });
      await waitUntil(() => events.some(({ type }) => type === "job.failed"));
      open();
      await scheduler.stop({ drainSeconds: 60 });
      expect(await scheduler.job(id)).toMatchObject({ status: "failed" });
      expect(events.map(({ type }) => type)).toEqual(["job.failed"]);
    });

    it("no handler waits for the backlog of another", async () => {
      const done: string[] = [];
      const work = {
        slow: () => sleep(10).then(() => done.push("slow")),
        mail: () => done.push("mail"),
      };
      const caller = createScheduler({ store: under.store });
      onTestFinished(() => caller.stop());
      await Promise.all(Array.from({ length: 50 }, () => caller.enqueue({ work: "slow" })));
      const enqueuedAt = under.store.now();
      await waitUntil(() => under.store.now() > enqueuedAt);
      await caller.enqueue({ work: "mail" });
      await started(work, { concurrency: 1 });
      await waitUntil(() => done.length === 51);
      expect(done.indexOf("mail")).toBeLessThan(5);
    });

    it("a free slot starts the next Job, and the concurrency is never exceeded", async () => {
      let busy = 0;
      let most = 0;
      const work = {
        async uneven({ input }: { input: number }) {
          busy += 1;
          most = Math.max(most, busy);
          await sleep(input);
          busy -= 1;
        },
      };
      const { scheduler, events } = await started(work, { concurrency: 5 });
      const inputs = Array.from({ length: 300 }, (_, i) => (i * 7) % 11);
      await Promise.all(inputs.map((input) => scheduler.enqueue({ work: "uneven", input })));
      await waitUntil(() => events.length === inputs.length, "the end of all Jobs");
      expect(most).toBe(5);
    });

    it("two processes with different handlers each run their own Jobs", async () => {
      const done: string[] = [];
      const work = {
        draw: ({ runId }: { runId: string }) => done.push(`draws ${runId}`),
        print: ({ runId }: { runId: string }) => done.push(`prints ${runId}`),
      };
      await started({ draw: work.draw });
      await started({ print: work.print });
      const web = createScheduler<typeof work>({ store: under.store });
      onTestFinished(() => web.stop());
      const jobs = ["draw", "print", "print", "draw"] as const;
      await Promise.all(jobs.map((kind, i) => web.enqueue({ work: kind, id: `own-${i}` })));
      await waitUntil(() => done.length === 4);
      expect(done.sort()).toEqual(["draws own-0", "draws own-3", "prints own-1", "prints own-2"]);
    });

    it("an unreadable Job is postponed, and the others run", async () => {
      const store = under.store;
      const work = { read: ({ runId }: { runId: string }) => done.push(runId) };
      const done: string[] = [];
      const web = createScheduler({ store, work });
      onTestFinished(() => web.stop());
      for (const id of ["newer-1", "newer-2", "newer-3"]) await web.enqueue({ work: "read", id });
      const [before] = await store.loadJobs([{ namespace: "default", id: "newer-1" }]);
      const record = before as JobRecord;
      const next = { ...record, version: record.version + 1, history: '{"job":{},"tasks":[]}' };
      await store.saveJobs([{ before: record, next }]);
      const { events } = await started(work);
      await waitUntil(() => done.length === 2);
      expect(done.sort()).toEqual(["newer-2", "newer-3"]);
      expect(events.find(({ type }) => type === "job.problem")).toMatchObject({ jobId: "newer-1" });
      const [after] = await store.loadJobs([record]);
      expect(after).toMatchObject({ status: "pending", history: next.history });
      expect(after?.worker).toBeUndefined();
    });

    it("only the write with a stale version is refused", async () => {
      const store = under.store;
      const scheduler = createScheduler({ store, work: { a: () => undefined } });
      onTestFinished(() => scheduler.stop());
      const ids = await Promise.all([1, 2].map(() => scheduler.enqueue({ work: "a" })));
      const keys = ids.map(({ id }) => ({ namespace: "default", id }));
      const records = await store.loadJobs(keys);
      const writes = records.map((before) => ({
        before,
        next: {
          ...before,
          version: before.version + 1,
          ...queuedFrom(before.createdAt + 3_600_000),
        },
      }));
      expect(await store.saveJobs(writes.slice(0, 1))).toHaveLength(1);
      expect(await store.saveJobs(writes)).toEqual([{ namespace: "default", id: records[1]?.id }]);
      expect(await store.saveJobs(records.map((before) => ({ before })))).toEqual([]);
    });

    it("a Job in the caller's transaction exists exactly when that is committed", async () => {
      const { scheduler } = await started({ a: () => undefined });
      const counts: number[] = [];
      for (const end of ["rollback", "commit"] as const) {
        await under.transact(end, async (transaction) => {
          await scheduler.enqueue({ work: "a", id: `own-${end}` }, { transaction });
        });
        const found = await under.store.loadJobs([{ namespace: "default", id: `own-${end}` }]);
        counts.push(found.length);
      }
      expect(counts).toEqual([0, 1]);
    });

    it("enqueue returns an existing Job in the caller's transaction too", async () => {
      const { scheduler, events } = await started({ a: () => undefined });
      const job = { work: "a", id: "twice" } as const;
      await scheduler.enqueue(job);
      // Jobs of earlier tests may end here, too.
      await waitUntil(() => events.some(({ jobId }) => jobId === "twice"));
      await under.transact("commit", async (transaction) => {
        const view = await scheduler.enqueue(job, { transaction });
        expect(view).toMatchObject({ isNew: false, status: "succeeded" });
      });
    });
  });
}

const until = (signal: AbortSignal) =>
  new Promise((_, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason));
  });
