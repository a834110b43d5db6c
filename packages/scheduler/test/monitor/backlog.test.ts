import { expect, it } from "vitest";
import { groupKeyOf } from "../../src/model/flow-keys.ts";
import { backlogOf, WAIT_REASONS, type Waiting } from "../../src/monitor/backlog.ts";

const inGroups = (...counts: number[]): Waiting[] =>
  counts.map((count, i) => {
    const groupKey = groupKeyOf("default", `g${i}`);
    return { work: "mail", groupKey, reason: "ordered", count, isEstimate: false };
  });

it("the Jobs that are left beside a named group do not read like a total", () => {
  expect(backlogOf(inGroups(3, 2, 2, 2, 2)).summary).toBe(
    "11 queued: 8 behind earlier Jobs of other groups, 3 behind earlier Jobs of group g0",
  );
  expect(backlogOf(inGroups(2, 2, 2, 2, 2, 2)).summary).toBe("12 queued: 12 behind earlier Jobs");
});

it("a cause of several handlers names the one with the most Jobs", () => {
  const shared = { queue: "media", groupKey: "", reason: "paused", isEstimate: false } as const;
  const counts = [
    { work: "crop", count: 3 },
    { work: "scale", count: 2 },
    { work: "scale", count: 2 },
  ];
  expect(backlogOf(counts.map((one) => ({ ...shared, ...one }))).causes).toEqual([
    { reason: "paused", count: 7, mainWork: "scale", text: "7 paused in queue media" },
  ]);
});

it.each(WAIT_REASONS)("Jobs with the reason %s are called waiting only if they count so", (one) => {
  const reason = one as Waiting["reason"];
  const backlog = backlogOf([{ work: "mail", groupKey: "", reason, count: 1, isEstimate: false }]);
  expect(backlog.summary.includes("waiting")).toBe(backlog.waiting > 0);
});
