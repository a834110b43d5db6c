import { expect, it } from "vitest";
import { carryStarts } from "../src/internal.ts";

const NOW = 100_000;
const per = (perSeconds: number, perGroup = false) => ({ starts: 1, perSeconds, perGroup });

it.each([
  ["expires sooner under a shorter window", per(20), 119_000, per(5), [104_000]],
  ["is dropped if the shorter window has passed", per(20), 115_000, per(5), []],
  ["expires later under a longer window", per(5), 104_000, per(20), [119_000]],
  ["counts again if a longer window covers it", per(5), 95_000, per(20), [110_000]],
  ["is not dated ahead by the rounding of a long window", per(3_600), 3_703_000, per(1), [101_050]],
  ["keeps its expiry if there was no limit in between", undefined, 110_000, per(20), [110_000]],
  ["lasts one new window at most if its own is unknown", undefined, 900_000, per(5), [105_050]],
  ["keeps an expiry that the stored window cannot explain", per(1), 130_000, per(60), [130_000]],
  ["has an expiry in whole milliseconds", per(1), 101_000, per(0.0015), [100_002]],
])("a start %s", (_, from, expiresAt, to, expected) => {
  const carried = carryStarts([{ groupKey: "", count: 1, expiresAt }], { from, to }, NOW);
  expect(carried.map((start) => start.expiresAt)).toEqual(expected);
});

it("the starts of groups are summed for a limit on the whole handler, and only for that", () => {
  const starts = ["", "x", "y"].map((groupKey) => ({ groupKey, count: 2, expiresAt: 104_000 }));
  const from = per(5, true);
  expect(carryStarts(starts, { from, to: per(5) }, NOW)).toEqual([{ ...starts[0], count: 6 }]);
  expect(carryStarts(starts, { from, to: from }, NOW)).toEqual(starts);
});
