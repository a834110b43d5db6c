import { expect, it } from "vitest";
import { changedLimits } from "../../src/overview/queues.ts";

const limits = {
  concurrency: { global: 4, perGroup: 2 },
  rateLimit: { starts: 2, perSeconds: 60, perGroup: true },
};
const untouched = {
  global: "4",
  perGroup: "2",
  starts: "2",
  perSeconds: "60",
  ratePerGroup: "true",
};

it.each([
  [{}, {}],
  [{ global: "1" }, { global: "1" }],
  [
    { perGroup: undefined, perProcess: "3" },
    { perGroup: "null", perProcess: "3" },
  ],
  [{ starts: "5" }, { starts: "5", perSeconds: "60" }],
  [
    { starts: undefined, perSeconds: undefined },
    { starts: "null", perSeconds: "null" },
  ],
  [{ ratePerGroup: undefined }, { starts: "2", perSeconds: "60", ratePerGroup: "false" }],
])("the form of limits sends only what the edit %j changes", (edit, expected) => {
  expect(changedLimits(limits, { ...untouched, ...edit })).toEqual(expected);
});
