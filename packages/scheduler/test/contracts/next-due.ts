import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { failOnce, hostOf, START } from "./computed-times.ts";
import type { StoreAt } from "./flow.ts";

const HOUR = 3_600_000;
const hourly = { name: "hourly", schedule: "0 * * * *", jobTemplate: { work: "a" } } as const;
const unknown = { work: "unknown" as "a" };

type Host = ReturnType<typeof hostOf>;

/** A host that sleeps until `nextDueAt` loses nothing, and rests when nothing waits. */
export function nextDueContract(name: string, make: StoreAt): void {
  describe(`nextDueAt on ${name}`, () => {
    examples(make);
    law(make);
  });
}

function examples(make: StoreAt): void {
  it.each<[string, (scheduler: Host["scheduler"]) => Promise<unknown>]>([
    ["an empty store", async () => {}],
    ["a retained Job", (s) => s.enqueue({ work: "a", ttlSecondsAfterFinished: 60 })],
    ["an unknown handler", (s) => s.enqueueMany([unknown, { ...unknown, delaySeconds: 9 }])],
    [
      "its dependent",
      (s) => s.enqueue(unknown).then(({ id }) => s.enqueue({ work: "a", after: [id] })),
    ],
    ["a paused queue", (s) => s.pauseWork("a").then(() => s.enqueue({ work: "a" }))],
    [
      "a paused group",
      (s) => s.pauseWork("a", { group: "g" }).then(() => s.enqueue({ work: "a", group: "g" })),
    ],
    ["the pause of an empty queue", (s) => s.pauseWork("a", { until: START + HOUR })],
    ["a suspended schedule", (s) => s.apply(hourly).then(() => s.suspend("hourly"))],
    ["suspendAll", (s) => s.apply(hourly).then(() => s.suspendAll())],
    ["a removed schedule", (s) => s.apply(hourly).then(() => s.remove("hourly"))],
  ])("is absent for %s", async (_, prepare) => {
    const { scheduler, drain } = hostOf(make);
    await prepare(scheduler);
    expect(await drain()).toEqual([]);
  });

  it("follows occurrences, the ends of pauses, and deadlines", async () => {
    const { scheduler, ran, drain } = hostOf(make);
    await scheduler.apply({ ...hourly, endAt: START + 2.5 * HOUR });
    await scheduler.suspendAll({ until: START + HOUR + 5 });
    await scheduler.pauseWork("a", { until: START + 7 });
    await scheduler.enqueueMany([{ work: "a" }, { ...unknown, activeDeadlineSeconds: 9 }]);
    expect(await drain()).toEqual([7, 9000, HOUR + 5, 2 * HOUR]);
    expect(ran).toEqual([7, HOUR + 5, 2 * HOUR]);
  });

  it.each(["a", "b"] as const)("is the end of a dead worker's lease on %s", async (work) => {
    const queues = { q: { concurrency: { global: 1 } } };
    const { scheduler, store, ran, drain } = hostOf(make, undefined, { queue: "q" }, { queues });
    const member = { queue: "q", handler() {} };
    const other = createScheduler({ store, queues, work: { a: member, b: member } });
    await other.runDue();
    await other.enqueue({ work });
    const asked = [{ name: "q", works: [work], running: 0, mayReserve: false }];
    await store.exchange({
      worker: "dead",
      leaseMs: 30_000,
      writes: [],
      queues: asked,
      slots: 1,
      ahead: 0,
    });
    await scheduler.enqueue({ work: "a" });
    await drain();
    expect([ran[0], ran.length]).toEqual([30_000, work === "a" ? 2 : 1]);
  });

  it("is now if maxSeconds cut the call short", async () => {
    const { scheduler } = hostOf(
      make,
      ({ signal }) => new Promise((_, reject) => signal.addEventListener("abort", reject)),
    );
    await scheduler.enqueue({ work: "a" });
    const { timedOut, nextDueAt } = await scheduler.runDue({ maxSeconds: 1 / 30 });
    expect([timedOut, nextDueAt]).toEqual([true, new Date(START)]);
  });
}

function law(make: StoreAt): void {
  const seconds = fc.integer({ min: 1, max: 500 });
  const group = fc.constantFrom("g", "h");
  const optional = { requiredKeys: [] };
  const rateLimit = fc.record({
    starts: fc.constant(1),
    perSeconds: seconds,
    perGroup: fc.boolean(),
  });
  const limits = fc.record({ rateLimit, ordered: fc.boolean() }, optional);
  const job = fc.record({ group, priority: fc.nat(1), delaySeconds: seconds }, optional);
  const pause = fc.record({ group, seconds }, { requiredKeys: ["seconds"] });
  const jobs = fc.array(job, { minLength: 1, maxLength: 5 });
  const retry = { backoffLimit: 1, backoff: { kind: "Constant", delaySeconds: 77 } } as const;

  it("is never later than the next start, and is absent only when all Jobs have run", () =>
    fc.assert(
      fc.property(limits, jobs, pause, async (definition, list, paused) => {
        const { scheduler, clock, ran } = hostOf(make, failOnce, definition);
        await scheduler.pauseWork("a", {
          ...(paused.group && { group: paused.group }),
          until: START + paused.seconds * 1000,
        });
        await scheduler.enqueueMany(list.map((fields) => ({ work: "a", ...retry, ...fields })));
        for (let wakes = 0; ; wakes += 1) {
          expect(wakes).toBeLessThan(40);
          const at = (await scheduler.runDue()).nextDueAt?.getTime();
          if (at === undefined) break;
          // Much closer, and a worker on this frozen clock would poll without a break.
          clock.now = Math.max(clock.now, at - 500);
          expect((await scheduler.runDue()).count).toBe(0);
          clock.now = at;
        }
        expect(ran).toHaveLength(list.length);
        await scheduler.stop();
      }),
      { numRuns: 5 },
    ));
}
