import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import {
  createScheduler,
  type JobContext,
  type JobHandlers,
  RateLimitError,
  type SchedulerEvent,
  type SchedulerOptions,
  type WorkDefinition,
} from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { started } from "../support/started.ts";
import { waitUntil } from "../support/time.ts";
import type { StoreAt } from "./flow.ts";

const START = Date.UTC(2026, 9, 13, 12);
const at = (seconds: number): Date => new Date(START + seconds * 1000);
export const REASON = "rate limit: a threw RateLimitError";

/** A scheduler with one slot and a clock of its own, or without a store the test scheduler. */
export function worldOf(
  storeAt: StoreAt | undefined,
  work: JobHandlers,
  options: Pick<SchedulerOptions, "queues" | "middleware"> = {},
) {
  let now = START;
  const events: SchedulerEvent[] = [];
  const settings = { ...options, work, onEvent: (one: SchedulerEvent) => void events.push(one) };
  const real = storeAt && createScheduler({ ...settings, store: storeAt(() => now) });
  const test = createTestScheduler({ ...settings, now });
  onTestFinished(() => real?.stop());
  return {
    scheduler: real ?? test,
    eventsOf: (wanted: SchedulerEvent["type"]) => events.filter(({ type }) => type === wanted),
    async runAt(seconds: number) {
      now = START + seconds * 1000;
      if (real) return real.runDue({ concurrency: 1 });
      await test.runUntil(now);
      return test.runDue();
    },
  };
}

/** What a `RateLimitError` does on a store, or without one on the test scheduler. */
export function rateLimitContract(name: string, storeAt?: StoreAt): void {
  /** The handlers `a` and `b` are refused once for each input that starts with `!`. */
  function setUp(
    definition: Omit<WorkDefinition, "handler"> = {},
    { scope, before }: { scope?: "group" | "queue"; before?: () => Promise<unknown> } = {},
  ) {
    const calls: string[] = [];
    const refused = new Set<string>();
    const handler = async ({ input }: JobContext<string>) => {
      calls.push(input);
      if (!input.startsWith("!") || refused.has(input)) return;
      refused.add(input);
      await before?.();
      throw new RateLimitError({ seconds: 30, scope });
    };
    const work = { a: { ...definition, handler }, b: { ...definition, handler } };
    const world = worldOf(storeAt, work, definition.queue ? { queues: { mail: {} } } : {});
    return {
      ...world,
      add: (input: string, fields: object = {}) =>
        world.scheduler.enqueue({ work: "a", id: input.replace("!", ""), input, ...fields }),
      async callsAt(seconds: number) {
        await world.runAt(seconds);
        return calls.splice(0).join(" ");
      },
    };
  }

  describe(`RateLimitError on ${name}`, () => {
    it("pauses the queue, and its Job keeps its place and its first attempt", async () => {
      const errors: unknown[] = [];
      const { scheduler, add, callsAt, runAt, eventsOf } = setUp({
        onError: ({ error }) => void errors.push(error),
      });
      for (const input of ["1", "!2", "3"])
        await add(input, { startAt: at(input === "3" ? 5 : 4) });
      await scheduler.pauseWork("a", { until: at(5) });
      await add("other", { work: "b", startAt: at(6) });
      expect([await callsAt(5), await callsAt(6)]).toEqual(["1 !2", "other"]);
      for (const id of "23") {
        expect(await scheduler.whyJob(id)).toEqual({
          reason: "paused",
          message: `${id} waits because a is paused (${REASON}), until ${at(35).toISOString()}`,
          until: at(35),
        });
      }
      expect((await runAt(7)).nextDueAt).toEqual(at(35));
      expect([await callsAt(34.9), await callsAt(35)]).toEqual(["", "!2 3"]);
      expect(await scheduler.job("2")).toMatchObject({ status: "succeeded", attempts: 1 });
      expect([errors, eventsOf("job.retried"), eventsOf("job.failed")]).toEqual([[], [], []]);
      expect(eventsOf("work.paused").slice(1)).toMatchObject([
        { work: "a", reason: REASON, message: `a was paused for 30 s (${REASON})` },
      ]);
    });

    it("pauses only the group, whose order holds", async () => {
      const { add, callsAt } = setUp({ ordered: true }, { scope: "group" });
      for (const input of ["!1", "2"]) await add(input, { group: "g" });
      await add("3", { group: "h", startAt: at(1) });
      await add("4", { startAt: at(2) });
      const calls = [await callsAt(0), await callsAt(1), await callsAt(29), await callsAt(30)];
      expect(calls).toEqual(["!1", "3", "4", "!1 2"]);
    });

    it.each([
      [{ concurrency: { perGroup: 2 } }, undefined, "2"],
      [{ rateLimit: { starts: 9, perSeconds: 1, perGroup: true } }, undefined, "2"],
      [{ concurrency: { perGroup: 2 } }, "queue", ""],
      [{ concurrency: { global: 2 } }, undefined, ""],
      [{ ordered: true }, undefined, ""],
    ] as const)("under %j with the scope %s, another group runs %j", async (limits, scope, ran) => {
      const { add, callsAt } = setUp(limits, scope && { scope });
      await add("!1", { group: "noisy" });
      await add("2", { group: "quiet", startAt: at(1) });
      await add("3", { group: "noisy", startAt: at(1) });
      expect([await callsAt(0), await callsAt(29)]).toEqual(["!1", ran]);
    });

    it("pauses the queue for a Job without a group", async () => {
      const { add, callsAt } = setUp({}, { scope: "group" });
      await add("!1");
      await add("2", { group: "g", startAt: at(1) });
      expect([await callsAt(0), await callsAt(29)]).toEqual(["!1", ""]);
      expect((await callsAt(30)).split(" ").sort()).toEqual(["!1", "2"]);
    });

    it.each(["a", "b", "mail"])("pauses a shared queue until resumeWork(%j)", async (target) => {
      const { scheduler, add, callsAt } = setUp({ queue: "mail" });
      await add("!1");
      await add("2", { work: "b", startAt: at(1) });
      expect([await callsAt(0), await callsAt(2)]).toEqual(["!1", ""]);
      expect(await scheduler.queues()).toMatchObject([
        { name: "mail", pause: { until: at(30), reason: REASON } },
      ]);
      await scheduler.resumeWork(target);
      expect(await callsAt(3)).toBe("!1 2");
    });

    it.each([
      ["without an end", undefined, "deploy", ["", ""]],
      ["that is longer", at(60), "deploy", ["", "!1"]],
      ["that is shorter", at(10), REASON, ["!1", ""]],
    ])("meets an operator's pause %s", async (_, until, reason, calls) => {
      const before = (): Promise<void> => scheduler.pauseWork("a", { until, reason: "deploy" });
      const { scheduler, add, callsAt } = setUp({}, { before });
      await add("!1");
      expect([await callsAt(0), await callsAt(29)]).toEqual(["!1", ""]);
      expect((await scheduler.whyJob("1"))?.message).toContain(`(${reason})`);
      expect([await callsAt(30), await callsAt(60)]).toEqual(calls);
    });

    it("fails its Job at a deadline within the pause", async () => {
      const { scheduler, add, callsAt } = setUp();
      await add("!1", { activeDeadlineSeconds: 10 });
      expect([await callsAt(0), await callsAt(11), await callsAt(30)]).toEqual(["!1", "", ""]);
      expect(await scheduler.job("1")).toMatchObject({ status: "failed", attempts: 0 });
    });

    it("pauses, but does not bring back a Job that was cancelled while it ran", async () => {
      const before = (): Promise<unknown> => scheduler.cancel("1");
      const { scheduler, add, callsAt } = setUp({}, { before });
      for (const input of ["!1", "2"]) await add(input);
      expect([await callsAt(0), await callsAt(30)]).toEqual(["!1", "2"]);
      expect(await scheduler.job("1")).toMatchObject({ status: "cancelled" });
    });

    if (storeAt === undefined) return;

    it("keeps the longest of concurrent pauses, of which one is the first", async () => {
      const store = storeAt(() => START);
      await store.open();
      onTestFinished(() => store.close());
      const scope = { queue: "a", groupKey: "" };
      const extend = (seconds: number) => store.flow.extendPause(scope, { until: +at(seconds) });
      const firsts = await Promise.all([3, 9, 1, 7, 2, 8].map(extend));
      expect(firsts.filter(Boolean)).toHaveLength(1);
      expect(await store.flow.pauses()).toMatchObject([{ until: +at(9) }]);
      const manual = { until: +at(99), reason: "deploy" };
      await Promise.all([extend(20), store.flow.setPause(scope, manual), extend(30)]);
      expect(await store.flow.pauses()).toMatchObject([manual]);
    });
  });
}

const [BURST, QUOTA, WINDOW_MS, SLOTS] = [200, 20, 2_000, 5];

/** Started workers against a provider's quota. `connect` returns the store of one more process. */
export function burstContract(name: string, open: () => () => InternalStore): void {
  const global = { concurrency: { global: SLOTS } };
  const cases = [
    { title: "one worker", workers: 1, latencyMs: 0 },
    { title: "one worker and a slow provider", workers: 1, latencyMs: 10 },
    { title: "three workers", workers: 3, latencyMs: 2 },
    { title: "a global limit", workers: 1, latencyMs: 2, limits: global },
    { title: "a group", workers: 2, latencyMs: 2, group: "g" },
  ];
  describe(`a burst against a quota on ${name}`, () => {
    it.each(cases)("loses no Job with $title", { timeout: 120_000 }, async (given) => {
      const { workers, latencyMs, limits, group } = given;
      const windows: { endsAt: number; used: number; refused: number }[] = [];
      const sent: string[] = [];
      const handler = async ({ runId: id }: JobContext) => {
        if (Date.now() >= (windows.at(-1)?.endsAt ?? 0)) {
          windows.push({ endsAt: Date.now() + WINDOW_MS, used: 0, refused: 0 });
        }
        const window = windows.at(-1) as (typeof windows)[number];
        const isRefused = ++window.used > QUOTA;
        const seconds = (window.endsAt - Date.now()) / 1000;
        if (isRefused) window.refused += 1;
        if (latencyMs > 0) await sleep(latencyMs);
        if (isRefused) throw new RateLimitError({ seconds, scope: "group" });
        sent.push(id);
      };
      const connect = open();
      const work = { a: { ...limits, handler } };
      const all: Awaited<ReturnType<typeof started>>[] = [];
      while (all.length < workers) {
        all.push(await started(work, { store: connect(), concurrency: SLOTS }));
      }
      await all[0]?.scheduler.enqueueMany(Array(BURST).fill({ work: "a", group }));
      const count = (wanted: string): number =>
        all.flatMap(({ events }) => events).filter(({ type }) => type === wanted).length;
      for (let done = QUOTA; done <= BURST; done += QUOTA) {
        await waitUntil(() => count("job.succeeded") >= done, `${done} successes`);
      }
      expect([sent.length, new Set(sent).size]).toEqual([BURST, BURST]);
      expect([count("job.failed"), count("job.retried")]).toEqual([0, 0]);
      const refusals = windows.map(({ refused }) => refused).filter(Boolean);
      expect(Math.max(...refusals)).toBeGreaterThan(0);
      expect(Math.max(...refusals)).toBeLessThanOrEqual(workers * SLOTS);
      expect(count("work.paused")).toBeLessThanOrEqual(refusals.length);
    });
  });
}
