import * as fc from "fast-check";
import { expect, it } from "vitest";
import { decideStarts } from "../src/index.ts";
import { debouncedDueAt } from "../src/internal.ts";

const small = fc.integer({ min: 1, max: 6 });
const usage = fc.record({
  running: fc.nat(4),
  starts: fc.array(fc.record({ count: small, expiresAt: fc.nat(20) }), { maxLength: 4 }),
});

it("the count is the most starts that exceed no limit", async () => {
  const concurrencies = fc.record({ global: small, perGroup: small, perProcess: small });
  const rates = fc.record({ starts: small, perSeconds: small, perGroup: fc.boolean() });
  await fc.assert(
    fc.property(
      concurrencies,
      rates,
      usage,
      usage,
      fc.nat(3),
      (concurrency, rateLimit, handler, group, runningInProcess) => {
        const recent = (rateLimit.perGroup ? group : handler).starts.filter(
          ({ expiresAt }) => expiresAt > 10,
        );
        const fits = (more: number) =>
          handler.running + more <= concurrency.global &&
          group.running + more <= concurrency.perGroup &&
          runningInProcess + more <= concurrency.perProcess &&
          recent.reduce((sum, { count }) => sum + count, more) <= rateLimit.starts;
        const { count, reason } = decideStarts({
          limits: { concurrency, rateLimit },
          handler,
          group,
          runningInProcess,
          now: 10,
        });
        expect(count).toBe([1, 2, 3, 4, 5, 6].filter(fits).length);
        expect(reason === undefined).toBe(count > 0);
      },
    ),
    { numRuns: 1_000 },
  );
});

it("a rate limit opens exactly at its wake time", async () => {
  await fc.assert(
    fc.property(small, usage, (starts, { starts: others }) => {
      const handler = { running: 0, starts: [...others, { count: starts, expiresAt: 5 }] };
      const at = (now: number) =>
        decideStarts({ limits: { rateLimit: { starts, perSeconds: 1 } }, handler, now });
      const until = at(0).until as number;
      expect([at(until - 1).count > 0, at(until).count > 0]).toEqual([false, true]);
    }),
  );
});

it.each([
  [undefined, 14_000],
  [20, 14_000],
  [10, 11_000],
])("with maxSeconds %s, a debounce of 5 s is due at %i", (maxSeconds, dueAt) => {
  expect(debouncedDueAt({ seconds: 5, maxSeconds }, { firstAt: 1_000, lastAt: 9_000 })).toBe(dueAt);
});
