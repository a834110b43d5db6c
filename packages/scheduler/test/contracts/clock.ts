import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobContext, type SchedulerEvent } from "../../src/index.ts";
import { withoutClaim } from "../../src/model/writes.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { claimJobs, reserveJobs } from "../support/claims.ts";

interface SteppedStore {
  readonly store: InternalStore;
  /** Moves the store's clock, and resolves once the store has read it. */
  step(seconds: number): Promise<void>;
}

const HOUR = 3_600;
const claim = { worker: "dead", works: ["mail"], limit: 1, leaseMs: 30_000 };

/** What a store does with the times that it wrote before its clock was set back. */
export function clockContract(name: string, newStore: () => Promise<SteppedStore>): void {
  async function setUp(mail: (context: JobContext) => unknown = () => undefined) {
    const { store, step } = await newStore();
    const warnings: SchedulerEvent[] = [];
    const scheduler = createScheduler({
      store,
      work: { mail },
      onEvent: (event) => void (event.type === "store.warning" && warnings.push(event)),
    });
    onTestFinished(() => scheduler.stop());
    await scheduler.counts();
    return {
      store,
      scheduler,
      step,
      warnings,
      async stepBack() {
        await step(-HOUR);
        await store.wakeAhead();
      },
      async secondsLeft(id: string, field: "dueAt" | "leaseExpiresAt" | "reservedUntil" = "dueAt") {
        const [record] = await store.loadJobs([{ namespace: "default", id }]);
        return (Number(record?.[field]) - store.now()) / 1000;
      },
      heartbeat(id: string, leaseMs: number) {
        const seenAt = store.now();
        const worker = { id, host: "h", pid: 1, works: ["mail"], concurrency: 1 };
        const times = { startedAt: seenAt, seenAt, expiresAt: seenAt + leaseMs };
        return store.flow.saveWorker({ ...worker, ...times });
      },
    };
  }

  describe(`a clock that is set back on ${name}`, () => {
    it.each([
      ["backoff", () => Promise.reject(new Error("not yet"))],
      ["snooze", ({ snooze }: JobContext) => snooze({ seconds: 600 })],
    ])("does not prolong the %s of an old Job", async (_, mail) => {
      const { scheduler, step, stepBack, secondsLeft } = await setUp(mail);
      const backoff = { kind: "Constant", delaySeconds: 600 } as const;
      await scheduler.enqueue({ work: "mail", id: "one", backoffLimit: 1, backoff });
      await step(2 * HOUR);
      await scheduler.runDue();
      await stepBack();
      expect(await secondsLeft("one")).toBeCloseTo(600, -2);
      await step(601);
      expect(await scheduler.runDue()).toMatchObject({ count: 1 });
    });

    it("does not drop the snooze of a new Job", async () => {
      const { scheduler, stepBack, secondsLeft } = await setUp(({ snooze }) =>
        snooze({ seconds: 600 }),
      );
      await scheduler.enqueue({ work: "mail", id: "one" });
      await scheduler.runDue();
      await stepBack();
      expect(await secondsLeft("one")).toBeCloseTo(600, -2);
    });

    it("does not postpone an old Job that was retried or released", async () => {
      const { store, scheduler, step, stepBack, secondsLeft } = await setUp(() => {
        throw new Error("never");
      });
      await scheduler.enqueue({ work: "mail", id: "retried" });
      await scheduler.enqueue({ work: "other", id: "released" } as never);
      await step(2 * HOUR);
      await scheduler.runDue();
      await scheduler.retry("retried");
      const claimed = await claimJobs(store, { ...claim, works: ["other"] });
      await store.saveJobs(
        claimed.map((before) => ({ before, next: withoutClaim(before, store.now()) })),
      );
      await stepBack();
      expect(await secondsLeft("retried")).toBeCloseTo(0, -2);
      expect(await secondsLeft("released")).toBeCloseTo(0, -2);
    });

    it("reaches every Job, however many have the same due time", async () => {
      const { scheduler, step, stepBack } = await setUp(({ attempt }) => {
        if (attempt === 1) throw new Error("not yet");
      });
      const backoff = { kind: "Constant", delaySeconds: 600 } as const;
      const job = (i: number) => ({ work: "mail", backoffLimit: 1, backoff, priority: i % 2 });
      await scheduler.enqueueMany(Array.from({ length: 450 }, (_, i) => job(i)) as never);
      await step(2 * HOUR);
      await scheduler.runDue();
      await stepBack();
      await step(601);
      expect(await scheduler.runDue()).toMatchObject({ count: 450 });
    });

    it("does not prolong a dead worker's lease, reservation or listing", async () => {
      const { store, scheduler, step, stepBack, heartbeat, secondsLeft } = await setUp();
      await scheduler.enqueueMany(["leased", "reserved"].map((id) => ({ work: "mail", id })));
      await step(2 * HOUR);
      await heartbeat("dead", 30_000);
      await claimJobs(store, claim);
      await reserveJobs(store, claim);
      await stepBack();
      expect(await secondsLeft("leased", "leaseExpiresAt")).toBeGreaterThanOrEqual(30);
      expect(await secondsLeft("leased", "leaseExpiresAt")).toBeLessThanOrEqual(40);
      expect(await secondsLeft("reserved", "reservedUntil")).toBeGreaterThanOrEqual(30);
      expect(await secondsLeft("reserved", "reservedUntil")).toBeLessThanOrEqual(40);
      await step(41);
      expect(await scheduler.workers()).toEqual([]);
    });

    it("leaves each worker the whole of its own lease", async () => {
      const { store, scheduler, stepBack, heartbeat, secondsLeft } = await setUp();
      await scheduler.enqueue({ work: "mail", id: "long" });
      await heartbeat("dead", 30_000);
      await heartbeat("long-lease", 900_000);
      await claimJobs(store, { ...claim, worker: "long-lease", leaseMs: 900_000 });
      await stepBack();
      expect(await secondsLeft("long", "leaseExpiresAt")).toBeGreaterThanOrEqual(900);
      expect(await secondsLeft("long", "leaseExpiresAt")).toBeLessThanOrEqual(910);
    });

    it("keeps a start time, and is reported once with its size", async () => {
      const { store, scheduler, stepBack, secondsLeft, warnings } = await setUp();
      await scheduler.enqueue({ work: "mail", id: "one", startAt: store.now() + 600_000 });
      await store.wakeAhead();
      expect(warnings).toEqual([]);
      await stepBack();
      await store.wakeAhead();
      expect(await secondsLeft("one")).toBeCloseTo(HOUR + 600, -2);
      const message = expect.stringMatching(/set back by about 3[56]\d\d s.*\nhelp: /);
      expect(warnings).toMatchObject([{ code: "clockSetBack", message }]);
    });
  });
}
