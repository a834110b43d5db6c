import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, expectTypeOf, it, onTestFinished } from "vitest";
import {
  createScheduler,
  defineWork,
  type FailedAttempt,
  type JobContext,
  type JobHandlers,
  PermanentError,
} from "../../src/index.ts";
import { intercept } from "../support/intercept.ts";
import { gate, started } from "../support/started.ts";
import { eventually, waitUntil } from "../support/time.ts";
import type { StoreUnderTest } from "./jobs.ts";

/** What an adapter for another queue's interface needs: late handlers, and hooks. */
export function adapterContract(name: string, make: () => Promise<StoreUnderTest>): void {
  async function setUp(work: JobHandlers, graceSeconds = 0) {
    const under = await make();
    onTestFinished(() => under.end());
    return started(work, { store: under.store, graceSeconds });
  }

  describe(`register on ${name}`, () => {
    it("serves waiting Jobs under their limits and defaults, beside a running Job", async () => {
      const held = gate();
      const { scheduler, reaches } = await setUp({ first: () => held.opened });
      await scheduler.enqueue({ work: "first", id: "held" });
      await reaches("held", "running");
      const jobs = await scheduler.enqueueMany(Array(6).fill({ work: "late" }));
      let [running, most] = [0, 0];
      const late = defineWork({
        queue: "media",
        defaults: { priority: 4 },
        async handler({ priority, step }) {
          most = Math.max(most, ++running);
          await step("wait", () => undefined);
          running -= 1;
          return priority;
        },
      });
      scheduler.register({ late }, { queues: { media: { concurrency: { global: 1 } } } });
      for (const { id } of jobs) expect((await scheduler.waitFor(id)).result).toBe(4);
      expect(most).toBe(1);
      const handlers = async () => (await scheduler.workers()).flatMap((one) => one.handlers);
      await eventually(handlers).toEqual(["first", "late"]);
      held.open();
      await reaches("held", "succeeded");
      expect((await scheduler.job("held"))?.attempts).toBe(1);
    });

    it("takes a hundred handlers one by one, while the scheduler starts", async () => {
      const { store } = await setUp({});
      const scheduler = createScheduler({ store });
      onTestFinished(() => scheduler.stop());
      const starting = scheduler.start();
      const names = Array.from({ length: 100 }, (_, i) => `w${i}`);
      const jobs = [];
      for (const work of names) {
        scheduler.register({ [work]: defineWork({ handler: () => work }) });
        jobs.push(await scheduler.enqueue({ work }));
      }
      await starting;
      const finished = await Promise.all(jobs.map(({ id }) => scheduler.waitFor(id)));
      expect(finished.map(({ result }) => result)).toEqual(names);
    });

    it("lets runDue run the Jobs of a handler that another one registers", async () => {
      const { store } = await setUp({});
      const scheduler = createScheduler({ store });
      onTestFinished(() => scheduler.stop());
      scheduler.register({ first: () => void scheduler.register({ second() {} }) });
      await scheduler.enqueueMany([{ work: "second" }, { work: "first" }]);
      expect((await scheduler.runDue()).count).toBe(2);
    });

    it("types the new handlers, and adds nothing of a call that it refuses", async () => {
      const { store } = await setUp({});
      const a = defineWork({ handler() {}, onFailed() {} });
      const before = createScheduler({ store, work: { a }, queues: { q: {} }, onEvent() {} });
      onTestFinished(() => before.stop());
      const b = defineWork({ handler: ({ input }: JobContext<number>) => input });
      expect(() => before.register({ b, a })).toThrow(/work\/a.*already registered/);
      expect(() => before.register({ b, "a.onFailed": b })).toThrow("onFailed of a runs");
      expect(() => before.register({ b: { ...b, queue: "qq" } })).toThrow('did you mean "q"');
      expect(() => before.register({ b }, { queues: { q: { ordered: true } } })).toThrow("limits");
      expect(() => before.register({ b }, { queue: {} } as never)).toThrow("queues");
      expect(() => before.register({ b: 1 } as never)).toThrow("a function");
      const scheduler = before.register({ b }, { queues: { q: {} } });
      const { id } = await scheduler.enqueue({ work: "b", input: 7 });
      await before.runDue();
      const { result } = await scheduler.waitFor(id);
      expectTypeOf(result).toEqualTypeOf<number | undefined>();
      expect(result).toBe(7);
    });
  });

  describe(`the hooks of an attempt on ${name}`, () => {
    it("onError follows each failed attempt, also an abandoned one, and no snooze", async () => {
      const calls: FailedAttempt[] = [];
      let starts = 0;
      const a = defineWork({
        defaults: { backoffLimit: 5, attemptDeadlineSeconds: 1 },
        handler({ snooze }) {
          starts += 1;
          if (starts === 1) return snooze({ seconds: 0 });
          if (starts === 2) throw "a string";
          if (starts === 3) return new Promise(() => {});
          throw new PermanentError("no such user");
        },
        onError: (call) => calls.push(call),
      });
      const { scheduler } = await setUp({ a });
      await scheduler.enqueue({ work: "a", id: "j", input: { at: new Date(0) }, priority: 3 });
      const job = { id: "j", work: "a", input: { at: new Date(0) }, priority: 3 };
      await eventually(() => calls).toMatchObject([
        { ...job, attempt: 1, willRetry: true, error: { cause: "a string" } },
        { ...job, attempt: 2, willRetry: true, error: { code: "deadline" } },
        { ...job, attempt: 3, willRetry: false, error: { message: "no such user" } },
      ]);
    });

    it("onError ends before the retry, and onSucceeded before a drain does", async () => {
      const calls: unknown[] = [];
      const succeeded = gate();
      const a = defineWork({
        async handler({ attempt }) {
          calls.push(attempt);
          if (attempt === 1) throw new Error("down");
          return { at: new Date(0) };
        },
        onError: () => sleep(200).then(() => calls.push("onError")),
        async onSucceeded({ attempt, result }) {
          succeeded.open();
          await sleep(200);
          calls.push([attempt, result]);
        },
      });
      const { scheduler } = await setUp({ a });
      await scheduler.enqueue({ work: "a", backoffLimit: 1 });
      await succeeded.opened;
      await scheduler.stop({ drainSeconds: 20 });
      expect(calls).toEqual([1, "onError", 2, [2, { at: new Date(0) }]]);
    });

    it("a handler that returns after its deadline gets onError, and no onSucceeded", async () => {
      const calls: string[] = [];
      const a = defineWork({
        handler: ({ signal }) => once(signal, "abort").then(() => undefined),
        onSucceeded: () => calls.push("onSucceeded"),
        onError: ({ willRetry }) => calls.push(`onError ${willRetry}`),
      });
      const { scheduler } = await setUp({ a }, 20);
      const { id } = await scheduler.enqueue({ work: "a", attemptDeadlineSeconds: 1 });
      expect((await scheduler.waitFor(id)).status).toBe("failed");
      await scheduler.stop();
      expect(calls).toEqual(["onError false"]);
    });

    it("an onError that hangs delays the retry by one lease", async () => {
      const a = defineWork({
        handler: ({ attempt }) => attempt === 1 && Promise.reject(new Error("down")),
        onError: () => new Promise(() => {}),
      });
      const { store } = await setUp({});
      const { scheduler } = await started({ a }, { store, leaseSeconds: 3 });
      const { id } = await scheduler.enqueue({ work: "a", backoffLimit: 1 });
      expect(await scheduler.waitFor(id)).toMatchObject({ status: "succeeded", attempts: 2 });
    });

    it("the lease is renewed while onError runs", async () => {
      const [called, released] = [gate(), gate()];
      const a = defineWork({
        handler: () => Promise.reject(new Error("down")),
        onError() {
          called.open();
          return released.opened;
        },
      });
      const { store } = await setUp({});
      const { scheduler } = await started({ a }, { store, leaseSeconds: 6 });
      await scheduler.enqueue({ work: "a", id: "j" });
      await called.opened;
      const load = async () => (await store.loadJobs([{ namespace: "default", id: "j" }]))[0];
      const first = await load();
      await waitUntil(
        async () => (await load())?.leaseExpiresAt !== first?.leaseExpiresAt,
        "a change of the lease",
      );
      const renewed = await load();
      released.open();
      expect(renewed?.status).toBe("running");
      expect(renewed?.leaseExpiresAt).toBeGreaterThan(first?.leaseExpiresAt ?? Infinity);
    });

    it("onSucceeded follows a success that is stored after the grace period, once", async () => {
      const [called, calls] = [gate(), [] as string[]];
      const a = defineWork({
        handler: () => called.open(),
        onSucceeded: ({ id }) => calls.push(id),
      });
      const { store } = await setUp({});
      const exchange: typeof store.exchange = async (request) => {
        if (request.writes.length > 0) await sleep(500);
        return store.exchange(request);
      };
      const { scheduler } = await started({ a }, { store: intercept(store, { exchange }) });
      await scheduler.enqueue({ work: "a", id: "j" });
      await called.opened;
      await scheduler.stop({ drainSeconds: 0 });
      expect((await scheduler.job("j"))?.status).toBe("succeeded");
      expect(calls).toEqual(["j"]);
    });

    it("the event of a retry names the deadline that aborted the attempt", async () => {
      const { scheduler, eventOf } = await setUp(
        {
          a: ({ signal }) => once(signal, "abort").then(() => Promise.reject(new Error("aborted"))),
        },
        5,
      );
      await scheduler.enqueue({ work: "a", backoffLimit: 1, attemptDeadlineSeconds: 1 });
      expect((await eventOf("job.retried")).message).toMatch(
        /follows: the deadline has passed: Error: aborted$/,
      );
    });

    it("a slow onError does not let the deadline replace the attempt's error", async () => {
      const a = defineWork({
        handler: () => Promise.reject(new PermanentError("no such user")),
        onError: () => sleep(4_000),
      });
      const { scheduler } = await setUp({ a });
      const job = { work: "a", backoffLimit: 1, attemptDeadlineSeconds: 2 };
      const { attempts, message } = await scheduler.waitFor((await scheduler.enqueue(job)).id);
      expect([attempts, message]).toEqual([1, expect.stringContaining("no such user")]);
    });

    it("an onError that never returns does not outlast stop in runDue", async () => {
      const called = gate();
      const a = defineWork({
        handler: () => Promise.reject(new Error("down")),
        onError: () => new Promise(() => called.open()),
      });
      const { store } = await setUp({});
      const scheduler = createScheduler({ store, work: { a }, graceSeconds: 0, onEvent() {} });
      await scheduler.enqueue({ work: "a" });
      const running = scheduler.runDue();
      await called.opened;
      await sleep(200);
      await scheduler.stop();
      expect((await running).count).toBe(1);
    });

    it("onError is awaited by stop, and its error becomes an event", async () => {
      const [called, released] = [gate(), gate()];
      const a = defineWork({
        handler: () => Promise.reject(new Error("down")),
        async onError() {
          called.open();
          await released.opened;
          throw new Error("the log is full");
        },
      });
      const { scheduler, events } = await setUp({ a }, 20);
      await scheduler.enqueue({ work: "a", id: "j" });
      await called.opened;
      setTimeout(released.open, 300);
      await scheduler.stop();
      expect(events.filter(({ type }) => type === "job.problem")).toMatchObject([
        { message: "onError of a failed for j: Error: the log is full" },
      ]);
    });
  });
}
