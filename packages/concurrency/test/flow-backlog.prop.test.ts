import * as fc from "fast-check";
import { expect, it } from "vitest";
import { decideBacklog, decideWait } from "../src/internal.ts";

const small = fc.integer({ min: 1, max: 6 });
const limitsOf = fc.record(
  {
    concurrency: fc.record(
      { global: small, perGroup: small, perProcess: small },
      { requiredKeys: [] },
    ),
    rateLimit: fc.record({ starts: small, perSeconds: small, perGroup: fc.boolean() }),
    ordered: fc.boolean(),
  },
  { requiredKeys: [] },
);
const workersOf = fc.array(fc.record({ freeSlots: fc.nat(5), running: fc.nat(2) }), {
  maxLength: 3,
});
const groupOf = fc.option(
  fc.record({ running: fc.nat(2), pausedUntil: fc.constantFrom(0, 0, 1) }),
  { nil: undefined },
);
const dueOf = fc.array(fc.record({ count: small, group: groupOf, isStalled: fc.boolean() }));
const metered = <T>(usage: T) => ({
  ...usage,
  starts: [] as { count: number; expiresAt: number }[],
});

it("a backlog waits as if its Jobs were started one by one", async () => {
  await fc.assert(
    fc.property(limitsOf, workersOf, dueOf, (limits, given, due) => {
      const workers = structuredClone(given);
      const handler = metered({ running: 0 });
      const expected = due.map(({ count, group: before, isStalled: isBehindInGroup }) => {
        const group = before && metered(before);
        const job = {
          dueAt: 0,
          delay: "delayed",
          isBehindInGroup,
          isBehindSameKey: false,
        } as const;
        const reasonOn = (some: typeof workers) =>
          decideWait({ ...job, limits, handler, group, workers: some, now: 0 }).reason;
        for (let ready = 0; ready < count; ready += 1) {
          const worker = workers.find((one) => reasonOn([one]) === "ready");
          if (worker === undefined) return { ready, reason: reasonOn(workers) };
          worker.freeSlots -= 1;
          worker.running += 1;
          for (const usage of group ? [handler, group] : [handler]) {
            usage.running += 1;
            usage.starts.push({ count: 1, expiresAt: 9 });
          }
        }
        return { ready: count, reason: "ready" };
      });
      expect(
        decideBacklog({ limits, workers: given, handler: { running: 0 }, now: 0 }, due),
      ).toEqual(expected);
    }),
    { numRuns: 1_000 },
  );
});
