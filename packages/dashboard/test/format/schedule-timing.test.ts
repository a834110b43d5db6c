import { expect, it } from "vitest";
import { needsSeconds, TIMELINE_STEPS, timingOf } from "../../src/format/schedule-timing.ts";
import { DAY } from "../../src/format/times.ts";

const now = Date.parse("2027-01-01T00:00Z");
const daily = { schedule: "0 9 * * *" };

it("the server's next run wins over a browser with other time zone data", () => {
  const spec = { ...daily, timezone: "Asia/Tokyo" };
  const agreed = timingOf({ spec, nextRunAt: "2027-01-02T00:00Z" }, now);
  expect(agreed.upcoming(3)).toHaveLength(3);
  const at = Date.parse("2027-01-01T23:00Z");
  const timing = timingOf({ spec, nextRunAt: new Date(at).toISOString() }, now);
  expect([timing.next, timing.upcoming(10)]).toEqual([at, [at]]);
  expect(timing.marks({ from: now, to: now + 3 * DAY })).toEqual([]);
});

it.each([
  [{ schedule: "", everySeconds: 15 }, "Every 15 seconds"],
  [{ schedule: "*/5 * * * * *", dialect: "cron-parser" as const }, "Every 5 seconds"],
  [{ schedule: "0 9 * * MON", dialect: "vixie" as const }, "At 09:00 on Monday"],
  [{ ...daily, monthlyPosition: -1 }, "At 09:00, only on the last matching day of the month"],
  [
    { ...daily, everyDays: 3, startAt: "2027-01-02T00:00Z" },
    "At 09:00, every 3 days, from 2 Jan 2027 00:00",
  ],
  [{ ...daily, excludedDates: ["2027-01-07"] }, "09:00 every day, except on 2027-01-07"],
  [{ ...daily, spreadSeconds: 300 }, "09:00 every day, delayed by up to 5 minutes"],
  [
    {
      ...daily,
      timezone: "Asia/Tokyo",
      startAt: "2027-01-31T15:00Z",
      endAt: "2027-02-28T14:59:59Z",
    },
    "09:00 every day, from 1 Feb 2027 00:00, until 28 Feb 2027 23:59:59",
  ],
])("%j reads %s", (spec, words) => {
  expect(timingOf({ spec }, now).words()).toBe(words);
});

it.each([
  [{ schedule: "", everySeconds: 1 }, 86_400],
  [{ schedule: "* * * * *" }, 1_440],
  [{ schedule: "* 9 * * *" }, 60],
  [{ schedule: "*/5 * 9 * * *", dialect: "cron-parser" as const }, 720],
  [{ schedule: "", everySeconds: 15, endAt: "2027-01-01T01:00Z" }, 240],
  [{ ...daily, excludedDates: ["2027-01-01"] }, 0],
  [{ ...daily, suspended: true }, 0],
])("a day's timeline of %j covers %i occurrences with few marks", (spec, total) => {
  const marks = timingOf({ spec }, now).marks({ from: now, to: now + DAY });
  expect(marks.reduce((sum, { count }) => sum + count, 0)).toBe(total);
  expect(marks.length).toBeLessThanOrEqual(TIMELINE_STEPS);
});

it.each([
  ["2027-01-01T08:59Z", true],
  ["2027-01-01T09:00Z", false],
])("a daily schedule until %s has ended: %s", (endAt, hasEnded) => {
  expect(timingOf({ spec: { ...daily, endAt } }, now).idle === "ended").toBe(hasEnded);
});

it.each([
  [{ everySeconds: 90 }, true],
  [{ everySeconds: 120 }, false],
  [{ schedule: "30 0 9 * * *", dialect: "cron-parser" as const }, true],
  [{ schedule: "0 0 9 * * *", dialect: "cron-parser" as const }, false],
  [{ everySeconds: 120, startAt: "2027-01-01T00:00:30Z" }, true],
  [{ ...daily, startAt: "2027-01-01T00:00:30Z" }, false],
])("the times of %j need seconds: %s", (spec, expected) => {
  expect(needsSeconds({ schedule: "", ...spec })).toBe(expected);
});

it.each([
  [2020, true],
  [2090, false],
])("a schedule for the year %i has ended: %s", (year, hasEnded) => {
  const spec = { schedule: `0 9 * * ? ${year}`, dialect: "eventbridge" } as const;
  expect(timingOf({ spec }, now).idle === "ended").toBe(hasEnded);
});
