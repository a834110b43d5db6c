import { describe, expect, it, onTestFinished } from "vitest";
import {
  createScheduler,
  type JobContext,
  type SchedulerEvent,
  type WorkDefinition,
} from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { gate, started } from "../support/started.ts";

/** Returns a new store that is cleaned up with the test. */
export type StoreAt = (now: () => number) => InternalStore;

const START = Date.UTC(2026, 9, 13, 12);
const retried = { backoffLimit: 1, backoff: { kind: "Constant", delaySeconds: 10 } } as const;

/** Flow control on a store, or without one on the test scheduler. */
export function flowContract(name: string, storeAt?: StoreAt): void {
  /** One handler `a`, which fails its first attempt if the input starts with `!`. */
  function setUp(options: Omit<WorkDefinition, "handler"> = {}) {
    let now = START;
    const seen: string[] = [];
    const handler = ({ input, attempt }: JobContext<string>) => {
      seen.push(input);
      if (input.startsWith("!") && attempt === 1) throw new Error("failed");
    };
    const settings = { work: { a: { ...options, handler } }, onEvent: () => {} };
    const real = storeAt && createScheduler({ ...settings, store: storeAt(() => now) });
    const test = createTestScheduler({ ...settings, now });
    onTestFinished(() => real?.stop());
    const scheduler = real ?? test;
    return {
      scheduler,
      add: (input: string, fields: object = {}, namespace?: string) =>
        scheduler.enqueue({ work: "a", input, ...fields }, { namespace }),
      /** Returns the inputs that ran since the last call. */
      async runAt(seconds: number) {
        now = START + seconds * 1000;
        await (real ? real.runDue({ concurrency: 1 }) : test.runUntil(now));
        return seen.splice(0).join(" ");
      },
    };
  }

  describe(`flow control on ${name}`, () => {
    it("starts higher priorities first, and equal ones in enqueue order", async () => {
      const { add, runAt } = setUp();
      for (const [input, priority] of Object.entries({ e: -1, c: 0, b: 1, d: 0, a: 9 })) {
        await add(input, { priority });
      }
      await add("later", { priority: 99, startAt: START + 5_000 });
      expect([await runAt(0), await runAt(5)]).toEqual(["a b c d e", "later"]);
    });

    it("lets groups and ungrouped Jobs take turns, whatever their priorities", async () => {
      const { add, runAt } = setUp();
      for (const group of "xxxxyy") await add(group, { group, priority: Number(group === "x") });
      for (const input of "nn") await add(input);
      const order = (await runAt(0)).split(" ");
      const rounds = [0, 3, 6].map((i) =>
        order
          .slice(i, i + 3)
          .sort()
          .join(""),
      );
      expect(rounds).toEqual(["nxy", "nxy", "xx"]);
    });

    it("keeps a group in order across a retry, and continues after a final failure", async () => {
      const { scheduler, add, runAt } = setUp({ ordered: true });
      await add("!1", { id: "first", group: "g", ...retried });
      await add("!2", { id: "second", group: "g" });
      await add("3", { group: "g", priority: 9 });
      expect(await runAt(0)).toBe("!1");
      await add("elsewhere", { group: "g" }, "other");
      expect(await scheduler.whyJob("first")).toMatchObject({
        reason: "backoff",
        until: new Date(START + 10_000),
      });
      expect(await scheduler.whyJob("second")).toMatchObject({
        reason: "ordered",
        blockedBy: ["first"],
      });
      expect([await runAt(9), await runAt(10)]).toEqual(["elsewhere", "!1 !2 3"]);
      expect(await scheduler.whyJob("first")).toBeUndefined();
    });

    it("applies a rate limit to every window, not to fixed ones", async () => {
      const { scheduler, add, runAt } = setUp({ rateLimit: { starts: 2, perSeconds: 10 } });
      await add("1");
      expect([await runAt(0), await runAt(9)]).toEqual(["1", ""]);
      for (const id of "234") await add(id, { id });
      expect(await runAt(9)).toBe("2");
      expect((await scheduler.whyJob("3"))?.message).toMatch(/2 per 10 s, until .*12:00:10/);
      expect([await runAt(10.1), await runAt(18.9), await runAt(19.1)]).toEqual(["3", "", "4"]);
    });

    it("finds the one open group among many that are blocked", async () => {
      const { scheduler, add, runAt } = setUp({
        rateLimit: { starts: 1, perSeconds: 60, perGroup: true },
      });
      const jobs = Array.from({ length: 240 }, (_, i) => ({
        work: "a" as const,
        input: "x",
        group: `g${i % 120}`,
      }));
      await scheduler.enqueueMany(jobs);
      expect((await runAt(0)).split(" ")).toHaveLength(120);
      for (const group of ["p", "q", "r", undefined, undefined]) {
        await add("new", { group });
        expect(await runAt(1)).toBe("new");
      }
    });

    it("returns the Job with a unique key until it has ended", async () => {
      const { add, runAt } = setUp();
      const [first, second] = await Promise.all(
        ["!1", "2"].map((input) => add(input, { unique: "k", ...retried })),
      );
      expect(second).toEqual({ ...first, isNew: false });
      expect(await runAt(0)).toBe("!1");
      await add("3", { unique: "k" });
      await add("elsewhere", { unique: "k" }, "other");
      expect(await runAt(10)).toBe("elsewhere !1");
      await add("4", { unique: "k" });
      expect(await runAt(10)).toBe("4");
    });

    it("debounces to the newest input, up to maxSeconds, and moves the deadline", async () => {
      const { scheduler, add, runAt } = setUp();
      const fields = {
        debounce: { key: "k", seconds: 5, maxSeconds: 12 },
        activeDeadlineSeconds: 2,
      };
      const { id } = await add("1", fields);
      expect(await runAt(4)).toBe("");
      expect(await add("2", fields)).toMatchObject({ id, isNew: false });
      expect(await runAt(8)).toBe("");
      await Promise.all([add("3", fields), add("4", fields)]);
      expect(await scheduler.whyJob(id)).toMatchObject({
        reason: "debounced",
        until: new Date(START + 12_000),
      });
      expect([await runAt(11), await runAt(12)]).toEqual(["", "4"]);
    });

    it("runs a debounced request after the retries of the Job before it", async () => {
      const { scheduler, add, runAt } = setUp({ defaults: retried });
      const debounce = { key: "k", seconds: 0 };
      const first = await add("!1", { debounce });
      expect(await runAt(0)).toBe("!1");
      const { id } = await add("2", { debounce });
      expect(await scheduler.whyJob(id)).toMatchObject({ blockedBy: [first.id] });
      expect([await runAt(9), await runAt(10)]).toEqual(["", "!1 2"]);
    });

    it("pauses a handler and a group independently", async () => {
      const { scheduler, add, runAt } = setUp();
      await scheduler.pauseWork("a", { until: START + 5_000 });
      await scheduler.pauseWork("a", { group: "g", reason: "unpaid" });
      await add("plain");
      await add("grouped", { id: "x", group: "g" });
      expect([await runAt(4), await runAt(5)]).toEqual(["", "plain"]);
      expect(await scheduler.whyJob("x")).toEqual({
        reason: "paused",
        message: "x waits because a in the group g is paused (unpaid)",
      });
      await scheduler.resumeWork("a", { group: "g" });
      expect(await runAt(5)).toBe("grouped");
    });

    it("lets a pause lengthen another, but never shorten it", async () => {
      const { scheduler, add, runAt } = setUp();
      for (const seconds of [2, 9, 4]) {
        await scheduler.pauseWork("a", { until: START + seconds * 1_000, reason: `${seconds} s` });
      }
      await scheduler.pauseWork("a", { group: "g", reason: "incident" });
      await scheduler.pauseWork("a", { group: "g", until: START + 1_000, reason: "HTTP 429" });
      await add("plain", { id: "x" });
      await add("grouped", { id: "y", group: "g" });
      expect((await scheduler.whyJob("x"))?.message).toContain("(9 s)");
      expect([await runAt(8), await runAt(9), await runAt(60)]).toEqual(["", "plain", ""]);
      expect((await scheduler.whyJob("y"))?.message).toContain("(incident)");
    });

    it("gives a schedule's runs the group and priority of its template, and the defaults", async () => {
      const { scheduler, add, runAt } = setUp({ defaults: { backoffLimit: 1 } });
      const jobTemplate = { work: "a", input: "!run", group: "g", priority: 1 };
      await scheduler.apply({ name: "s", schedule: "* * * * *", jobTemplate });
      await scheduler.pauseWork("a", { group: "g", until: START + 70_000 });
      await add("!own", { group: "g", backoffLimit: 0 });
      expect(await runAt(60)).toBe("");
      expect(await runAt(70)).toMatch(/^!run (!run !own|!own !run)$/);
    });
  });

  describe.skipIf(storeAt === undefined)(`workers under flow control on ${name}`, () => {
    const newStore = () => (storeAt as StoreAt)(Date.now);

    it("follows the limits and defaults of the latest start, and lets running Jobs finish", async () => {
      const store = newStore();
      const { open, opened } = gate();
      const handler = () => opened;
      const first = await started({ a: { handler, concurrency: { global: 2 } } }, { store });
      await first.scheduler.enqueueMany(["1", "2", "3"].map((id) => ({ work: "a", id })));
      await first.reaches("2", "running");
      const a = { handler, concurrency: { global: 1 }, defaults: { backoffLimit: 7 } };
      const second = await started({ a }, { store });
      expect(second.events.map(({ type }: SchedulerEvent) => type)).toEqual(["work.changed"]);
      const producer = createScheduler({ store });
      onTestFinished(() => producer.stop());
      expect(await producer.whyJob("3")).toEqual({
        reason: "globalLimit",
        blockedBy: ["1", "2"],
        message: "3 waits because a is at its limit of 1 at a time",
      });
      const [stored] = await store.loadJobs([await producer.enqueue({ work: "a" })]);
      expect(stored?.spec).toContain('"backoffLimit":7');
      expect(await producer.workers()).toMatchObject([
        { running: 2, handlers: ["a"] },
        { running: 0 },
      ]);
      open();
      for (const id of "123") await first.reaches(id, "succeeded");
      await Promise.all([first, second].map(({ scheduler }) => scheduler.stop()));
      await producer.enqueue({ work: "a", id: "4" });
      expect(await producer.whyJob("4")).toMatchObject({ reason: "noWorker" });
    });

    it("forgets the long window of a rate limit that was shortened", async () => {
      const store = newStore();
      for (const perSeconds of [3_600, 1]) {
        const a = { handler: () => {}, rateLimit: { starts: 1, perSeconds } };
        const { scheduler } = await started({ a }, { store });
        const { id } = await scheduler.enqueue({ work: "a" });
        expect(await scheduler.waitFor(id)).toMatchObject({ attempts: 1 });
      }
    });

    it("keeps the limit per process, and leaves the other slots to other handlers", async () => {
      const { open, opened } = gate();
      const work = { a: { handler: () => opened, concurrency: { perProcess: 1 } }, b: () => {} };
      const { scheduler, reaches } = await started(work, { store: newStore(), concurrency: 2 });
      for (const id of ["a1", "a2", "b1"]) await scheduler.enqueue({ work: id.charAt(0), id });
      await reaches("b1", "succeeded");
      await reaches("a1", "running");
      expect(await scheduler.whyJob("a2")).toEqual({
        reason: "workersBusy",
        message: "a2 waits because a is at its limit of 1 in every process",
        blockedBy: ["a1"],
      });
      open();
      await reaches("a2", "succeeded");
    });

    it("runDue releases what still runs at maxSeconds", async () => {
      const a = ({ signal }: JobContext) =>
        new Promise((_, reject) => signal.addEventListener("abort", reject));
      const scheduler = createScheduler({ store: newStore(), work: { a } });
      onTestFinished(() => scheduler.stop());
      await scheduler.enqueue({ work: "a", id: "x" });
      expect(await scheduler.runDue({ maxSeconds: 1 })).toMatchObject({ timedOut: true });
      expect(await scheduler.job("x")).toMatchObject({ status: "pending", attempts: 0 });
    });
  });
}
