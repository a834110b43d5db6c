import { expect, it } from "vitest";
import { decideStart } from "../src/internal.ts";

// A lease of 30 s was taken at 0.
it.each([
  ["starts at once without a deadline", undefined, 0, "start"],
  ["starts just before its deadline", 5_000, 4_999, "start"],
  ["expires at its deadline", 5_000, 5_000, "expire"],
  ["expires after its deadline", 5_000, 5_001, "expire"],
  ["expires at a deadline of 0", 0, 0, "expire"],
  ["starts when its first heartbeat is due", undefined, 10_000, "start"],
  ["is released when its first heartbeat is late", undefined, 10_001, "release"],
  ["is released after its lease", undefined, 30_001, "release"],
  ["is released although its deadline is ahead", 60_000, 10_001, "release"],
  ["expires although its heartbeat is late too", 5_000, 20_000, "expire"],
  ["starts after the clock was set back", 5_000, -60_000, "start"],
] as const)("a claimed Job %s", (_, deadlineAt, now, decision) => {
  expect(decideStart({ deadlineAt, heldUntil: 30_000, leaseMs: 30_000, now })).toBe(decision);
});

it("a lease that was extended may be used for longer", () => {
  const facts = { deadlineAt: undefined, heldUntil: 90_000, leaseMs: 30_000 };
  expect([70_000, 70_001].map((now) => decideStart({ ...facts, now }))).toEqual([
    "start",
    "release",
  ]);
});
