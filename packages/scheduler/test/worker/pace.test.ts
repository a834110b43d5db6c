import { expect, it } from "vitest";
import { MAX_PREFETCH, newPace, prefetchCount, recordAttempt } from "../../src/worker/pace.ts";

it.each([
  { attempts: 19, ms: 0, characters: 100, expected: 0 },
  { attempts: 30, ms: 0, characters: 100, expected: 30 },
  { attempts: 9_000, ms: 0, characters: 100, expected: MAX_PREFETCH },
  { attempts: 9_000, ms: 2, characters: 100, expected: 25 },
  { attempts: 9_000, ms: 20, characters: 100, expected: 0 },
  { attempts: 9_000, ms: 0, characters: 200_000, expected: 20 },
])(
  "ten slots prefetch $expected after $attempts attempts of $ms ms and $characters characters",
  ({ attempts, ms, characters, expected }) => {
    const pace = newPace();
    const job = { work: "a", spec: "x".repeat(characters) };
    for (let i = 0; i < attempts; i += 1) recordAttempt(pace, job, ms);
    expect(prefetchCount(pace, 10)).toBe(expected);
  },
);
