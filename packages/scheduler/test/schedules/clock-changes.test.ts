import { expect, it } from "vitest";
import { createTestScheduler } from "../../src/testing.ts";

it.each([
  ["skips", "2027-03-26", ["2027-03-27T01:30", "2027-03-28T01:00", "2027-03-29T00:30"]],
  ["repeats", "2027-10-29", ["2027-10-30T00:30", "2027-10-31T00:30", "2027-11-01T01:30"]],
])(
  "a nightly schedule runs once each night when the clock %s its time (C9)",
  async (_, day, runs) => {
    const scheduled: (string | undefined)[] = [];
    const now = new Date(`${day}T12:00Z`);
    const test = createTestScheduler({
      now,
      work: {
        bill: ({ scheduledAt }) => void scheduled.push(scheduledAt?.toISOString().slice(0, 16)),
      },
    });
    const { warnings } = await test.apply({
      name: "nightly",
      schedule: "30 2 * * *",
      timezone: "Europe/Berlin",
      jobTemplate: { work: "bill" },
    });
    await test.runUntil(new Date(now.getTime() + 3 * 86_400_000));
    expect(scheduled).toEqual(runs);
    expect(warnings.filter(({ code }) => code.endsWith("clock-change"))).toEqual([]);
  },
);
