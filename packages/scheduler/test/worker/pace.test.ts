import { expect, it } from "vitest";
import {
  isShort,
  MAX_PREFETCH,
  newPace,
  prefetchCount,
  prefetchLimit,
  recordExchange,
  recordExecution,
} from "../../src/worker/pace.ts";

it.each([
  { attempts: 19, ms: 0, characters: 100, expected: 0 },
  { attempts: 30, ms: 0, characters: 100, expected: 30 },
  { attempts: 9_000, ms: 0, characters: 100, expected: MAX_PREFETCH },
  { attempts: 9_000, ms: 2, characters: 100, expected: 25 },
  { attempts: 9_000, ms: 20, characters: 100, expected: 3 },
  { attempts: 9_000, ms: 50, characters: 100, expected: 0 },
  { attempts: 9_000, ms: 0, characters: 200_000, expected: 20 },
])(
  "ten slots prefetch $expected after $attempts attempts of $ms ms and $characters characters",
  ({ attempts, ms, characters, expected }) => {
    const pace = newPace();
    const job = { queue: "a", spec: "x".repeat(characters) };
    for (let i = 0; i < attempts; i += 1) recordExecution(pace, job, ms);
    expect(prefetchCount(pace, 10, MAX_PREFETCH)).toBe(expected);
  },
);

it.each([
  { roundTripMs: 0, limitMs: 50 },
  { roundTripMs: 10, limitMs: 100 },
  { roundTripMs: 80, limitMs: 250 },
])(
  "with a round trip of $roundTripMs ms a handler is short below $limitMs ms",
  ({ roundTripMs, limitMs }) => {
    const pace = newPace();
    for (let i = 0; i < 100; i += 1) recordExchange(pace, roundTripMs);
    recordExecution(pace, { queue: "below", spec: "" }, limitMs - 1);
    recordExecution(pace, { queue: "at", spec: "" }, limitMs);
    expect(["below", "at", "new"].map((work) => isShort(pace, work))).toEqual([true, false, false]);
  },
);

it.each([
  [true, 1, 250],
  [true, 400, 400],
  [true, 5_000, 1_000],
  [5, 400, 5],
  [false, 10, 0],
])("prefetch %j with concurrency %i holds at most %i Jobs", (prefetch, concurrency, expected) => {
  expect(prefetchLimit({ prefetch, concurrency })).toBe(expected);
});
