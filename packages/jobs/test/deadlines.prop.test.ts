import * as fc from "fast-check";
import { expect, it } from "vitest";
import { createJob } from "../src/index.ts";
import {
  attemptLimits,
  deadlineStartAt,
  deadlineWithDelay,
  deadlineWithoutDelay,
  postponedDeadline,
} from "../src/internal.ts";

const createdAt = Date.UTC(2026, 0, 1);
const seconds = fc.integer({ min: 1, max: 1e6 });
const delayMs = fc.integer({ min: 1, max: 1e9 });

it("a delayed Job has its whole deadline after its start, and less than a second more", async () => {
  await fc.assert(
    fc.property(seconds, delayMs, (requested, delay) => {
      const times = { createdAt, startAt: createdAt + delay };
      const stored = deadlineWithDelay(requested, times);
      const extraMs = stored * 1000 - delay - requested * 1000;
      expect(extraMs).toBeGreaterThanOrEqual(0);
      expect(extraMs).toBeLessThan(1000);
      expect(deadlineWithoutDelay(stored, times)).toBe(requested);
      expect(postponedDeadline(requested * 1000, times)).toBe(stored);
    }),
  );
});

it("a Job that is unblocked after its start time has its whole deadline from then on", async () => {
  await fc.assert(
    fc.property(seconds, delayMs, delayMs, (requested, delay, blockedMs) => {
      const times = { createdAt, startAt: createdAt + delay };
      const now = times.startAt + 1000 + blockedMs;
      const endsAt = deadlineStartAt(times, now) + deadlineWithDelay(requested, times) * 1000;
      expect(endsAt).toBe(now + requested * 1000);
    }),
  );
});

it("no delay is added to a Job that starts at once, or to an invalid deadline", () => {
  expect(deadlineWithDelay(60, { createdAt, startAt: createdAt - 5000 })).toBe(60);
  expect(deadlineWithoutDelay(60, { createdAt })).toBeUndefined();
  expect(deadlineWithDelay(-1, { createdAt, startAt: createdAt + 5000 })).toBe(-1);
});

it.each([
  [{}, Infinity, Infinity],
  [{ activeDeadlineSeconds: 60 }, 60_000, 60_000],
  [{ attemptDeadlineSeconds: 20 }, 70_000, 20_000],
  [{ activeDeadlineSeconds: 60, attemptDeadlineSeconds: 20 }, 60_000, 20_000],
])("an attempt that starts after 50 s under %o ends at %d ms", (spec, endsAt, maxMs) => {
  const { state } = createJob({ name: "a", ...spec }, { jobId: "a", namespace: "default", now: 0 });
  expect(attemptLimits(state.job, 50_000)).toEqual({ endsAt, maxMs });
});
