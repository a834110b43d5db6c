import { describe, expect, expectTypeOf, it, onTestFinished, vi } from "vitest";
import { dialectStarts } from "../src/crontab.ts";
import * as cron from "../src/index.ts";

const daily = cron.parseCron("0 9 * * *");
const zoned = Temporal.ZonedDateTime.from("2027-03-01T00:00[Europe/Berlin]");
const DAY = 86_400_000;

/** Each call that takes a time. */
const callAll = (after: cron.When, through: cron.When) => {
  const timing = { schedule: "0 9 * * *", startAt: after, endAt: through };
  const times = cron.timetable(timing);
  return [
    cron.nextOccurrence(daily, after),
    cron.previousOccurrence(daily, after),
    cron.occurrencesBetween(daily, { after: after as Date, through }),
    [...cron.occurrences(daily, { after: after as Date, through })],
    cron.matchesCron(cron.parseCron("0 23 * * *"), after),
    cron.localTime(after, { timeZone: "Asia/Tokyo" }),
    [times.first(after), times.last(after, through), times.between(after, through)],
    cron.checkTiming(timing, { after: through }),
    cron.describeTiming(timing),
    dialectStarts("0 9 * * *", { dialect: "vixie", after, limit: 1 }),
  ];
};

describe.each<[string, (at: Temporal.ZonedDateTime) => cron.When]>([
  ["a ZonedDateTime", (at) => at],
  ["an Instant", (at) => at.toInstant()],
  ["a polyfill's value", ({ epochMilliseconds }) => ({ epochMilliseconds })],
])("%s", (_, convert) => {
  it("gives what a Date gives, also where Temporal is missing", () => {
    const [after, through] = [zoned, zoned.add({ days: 2 })].map(convert) as [Date, Date];
    vi.stubGlobal("Temporal", undefined);
    onTestFinished(() => void vi.unstubAllGlobals());
    const at = zoned.epochMilliseconds;
    expect(callAll(after, through)).toEqual(callAll(new Date(at), new Date(at + 2 * DAY)));
  });
});

it("the type of a result follows the first time", () => {
  expectTypeOf(cron.nextOccurrence(daily, zoned)).toEqualTypeOf<Date | undefined>();
  const numbers: number[] = cron.occurrencesBetween(daily, { after: 0, through: new Date(DAY) });
  expect(numbers).toEqual([9 * 3_600_000]);
});

it.each([zoned, zoned.withCalendar("hebrew")])("the text %s is a valid startAt", (at) => {
  const times = cron.timetable({ schedule: "* * * * *", startAt: at.toString() });
  expect(times.first(0)).toBe(zoned.epochMilliseconds);
});

it("a form's row can have null as its dialect and zone", () => {
  const parsed = cron.parseSchedule("0 9 * * *", { dialect: null, seed: null });
  expect(cron.admitSchedule("0 9 * * *", { dialect: null }).ok).toBe(true);
  expect(cron.nextOccurrence(parsed, 0, { timeZone: null })).toBe(9 * 3_600_000);
});
