import { expect, it } from "vitest";
import { overdueSince } from "../src/index.ts";

it.each([
  ["that is never due is not overdue", undefined, undefined, undefined],
  ["is not overdue within the grace period", 91, undefined, undefined],
  ["is overdue from the end of the grace period", 90, undefined, 90],
  ["is not overdue during a pause", 10, 200, undefined],
  ["gets the grace period again after a pause", 10, 91, undefined],
  ["is overdue since the end of a pause", 10, 90, 90],
  ["is not excused by an earlier pause", 50, 20, 50],
])("a schedule %s", (_, dueAt, pausedUntil, since) => {
  expect(overdueSince({ dueAt, pausedUntil }, { now: 100, graceMs: 10 })).toBe(since);
});
