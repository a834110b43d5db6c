import { expect, it } from "vitest";
import { addRefusal, extraDelayMs, isPersistent } from "../src/policy/refusals.ts";

const DAY = 86_400_000;

it.each([
  [1, 2_000, 0],
  [2, 2_000, 0],
  [3, 2_000, 2_000],
  [4, 2_000, 4_000],
  [100, 2_000, 196_000],
  [5, DAY, DAY],
])("refusal %i with a pause of %i ms adds %i ms", (count, pauseMs, expected) => {
  const refusals = { count, firstAt: 0, lastAt: 0 };
  expect([extraDelayMs(refusals, pauseMs), isPersistent(refusals)]).toEqual([
    expected,
    expected > 0,
  ]);
});

it.each([
  ["continues the count", 30, false, { count: 3, firstAt: 10, lastAt: 30 }],
  ["after progress starts a new count", 30, true, { count: 1, firstAt: 30, lastAt: 30 }],
  ["after the clock was set back is the earliest", 5, false, { count: 3, firstAt: 5, lastAt: 5 }],
])("a refusal %s", (_, at, hasProgressed, expected) => {
  expect(addRefusal({ count: 2, firstAt: 10, lastAt: 20 }, { at, hasProgressed })).toEqual(
    expected,
  );
});
