import { expect, it } from "vitest";
import { countCeiling, durationCeiling, linePath } from "../../src/charts/scales.ts";
import { latency } from "../../src/format/times.ts";

it.each([
  [0, 2],
  [3, 4],
  [11, 20],
  [300, 300],
  [301, 400],
  [1_200_000, 2_000_000],
])("an axis for a count of %i ends at %i", (max, ceiling) => {
  expect(countCeiling(max)).toBe(ceiling);
});

it.each([
  [0, "2ms"],
  [850, "1s"],
  [2_400, "4s"],
  [45_000, "1m"],
  [200_000, "4m"],
  [4_000_000, "2h"],
])("an axis for %i ms ends at %s", (max, label) => {
  expect(latency(durationCeiling(max))).toBe(label);
});

it("a line breaks at a missing value, but not at zero", () => {
  expect(linePath([10, 0, undefined, 5], 10)).toBe("M0.5 0h0L1.5 100M3.5 50h0");
});
