import { expect, it } from "vitest";
import { startableRuns } from "../src/internal.ts";

it.each([
  [undefined, 6, 6],
  ["Allow", 6, 6],
  ["Replace", 6, 6],
  ["Forbid", 1, 0],
  ["Queue", 1, 0],
  ["Skip", 1, 0],
  ["Supersede", 1, 0],
] as const)(
  "%s starts %i of 6 requested runs, and %i beside an active one (D10)",
  (policy, idle, busy) => {
    expect(startableRuns(policy, { active: 0, waiting: 6 })).toBe(idle);
    expect(startableRuns(policy, { active: 1, waiting: 6 })).toBe(busy);
    expect(startableRuns(policy, { active: 0, waiting: 0 })).toBe(0);
  },
);
