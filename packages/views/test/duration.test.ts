import { expect, it } from "vitest";
import { formatDuration } from "../src/index.ts";

it.each([
  [-5, "0ms"],
  [850, "850ms"],
  [999.6, "1s"],
  [59_600, "1m"],
  [200_000, "3m 20s"],
  [3_605_000, "1h"],
  [101_400_000, "1d 4h"],
])("%d ms is %s", (ms, text) => {
  expect(formatDuration(ms)).toBe(text);
});
