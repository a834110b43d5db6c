import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  checkTiming,
  describeTiming,
  localTime,
  matchesCron,
  parseCron,
  type Timing,
  timetable,
} from "../src/index.ts";

const DAY = 86_400_000;
const STEP = 1_800_000;
const iso = (at: number) => new Date(at).toISOString();

/** The definition, for one instant and its local date. */
function occurs(timing: Timing, at: number, date: string): boolean {
  const { schedule = "", everySeconds, timezone: timeZone = "UTC", dst, startAt, endAt } = timing;
  const { excludedDates = [], monthlyPosition: nth } = timing;
  if ((startAt && at < Date.parse(startAt)) || (endAt && at > Date.parse(endAt))) return false;
  if (excludedDates.includes(date)) return false;
  if (everySeconds) return (at - (startAt ? Date.parse(startAt) : 0)) % (everySeconds * 1000) === 0;
  const cron = parseCron(schedule);
  if (!matchesCron(cron, at, { timeZone, dst })) return false;
  if (!isInCycle(timing, date)) return false;
  if (nth === undefined) return true;
  const month = date.slice(0, 7);
  const days = daysOf(month)
    .filter(({ weekday }, i) => cron.dayOfWeek.includes(weekday) && cron.dayOfMonth.includes(i + 1))
    .map((day) => day.date)
    .filter((day) => !excludedDates.includes(day) && isInCycle(timing, day));
  return (nth > 0 ? days : days.reverse())[Math.abs(nth) - 1] === date;
}

function isInCycle({ everyWeeks, everyDays, startAt, timezone = "UTC" }: Timing, date: string) {
  if (startAt === undefined) return true;
  const first = localTime(Date.parse(startAt), { timeZone: timezone }).local.slice(0, 10);
  const length = everyWeeks ? 7 * everyWeeks : (everyDays ?? 1);
  const days = (Date.parse(date) - Date.parse(first)) / DAY;
  return (days + 100 * length) % length < (everyWeeks ? 7 : 1);
}

const months = new Map<string, readonly { date: string; weekday: number }[]>();

function daysOf(month: string) {
  const days =
    months.get(month) ??
    Array.from({ length: 31 }, (_, i) => new Date(Date.parse(month) + i * DAY))
      .map((day) => ({ date: day.toISOString().slice(0, 10), weekday: day.getUTCDay() }))
      .filter(({ date }) => date.startsWith(month));
  months.set(month, days);
  return days;
}

describe.each([
  ["Europe/Belgrade", "2024-03-31"],
  ["Europe/Belgrade", "2021-10-31"],
  ["America/Santiago", "2023-09-03"],
  ["America/Santiago", "2023-04-02"],
  ["America/St_Johns", "2009-11-01"],
  ["Australia/Lord_Howe", "2023-10-01"],
])("around the clock change of %s on %s", (timezone, date) => {
  const change = Date.parse(date);
  const steps = Array.from({ length: 384 }, (_, i) => change + (i - 192) * STEP);
  const dates = new Map(
    steps.map((at) => [at, localTime(at, { timeZone: timezone }).local.slice(0, 10)]),
  );
  const dateOf = (at: number) => dates.get(at) as string;
  const bound = (from: number[]) =>
    fc.option(fc.constantFrom(...from).map(iso), { nil: undefined, freq: 2 });
  const recurrence = fc.oneof(
    fc.record({ everySeconds: fc.constantFrom(1800, 5400, 86_400) }),
    fc.record({
      schedule: fc.constantFrom(
        "30 2 * * *",
        "0 0 * * *",
        "30 23 * * 0,6",
        "*/30 * * * *",
        "0 9 2-30 * 1-5",
      ),
      dst: fc.constantFrom("Literal" as const, "Once" as const),
      monthlyPosition: fc.constantFrom(undefined, undefined, 1, 2, 3, 31, -1, -2),
      cycle: fc.constantFrom({}, {}, { everyWeeks: 2 }, { everyDays: 2 }, { everyDays: 3 }),
    }),
  );
  const restrictions = fc.record({
    excludedDates: fc.shuffledSubarray(
      [-2, -1, 0, 1].map((i) => iso(change + i * DAY).slice(0, 10)),
    ),
    startAt: bound(steps.slice(0, 200)),
    endAt: bound(steps.slice(190)),
  });

  it("every search agrees with stepping", { timeout: 60_000 }, async () => {
    const law = fc.property(recurrence, restrictions, fc.constantFrom(...steps), (a, b, cut) => {
      const cycle = "cycle" in a && b.startAt !== undefined ? a.cycle : {};
      const timing = { ...a, ...b, ...cycle, timezone };
      const [after, through] = [change - 4 * DAY - 1, change + 4 * DAY - 1];
      const expected = steps.filter((at) => occurs(timing, at, dateOf(at)));
      const times = timetable(timing);
      expect(times.between(after, through, 999)).toEqual(expected);
      expect(times.first(cut, through)).toBe(expected.find((at) => at > cut));
      expect(times.last(after, cut)).toBe(expected.filter((at) => at <= cut).at(-1));
      const removed = steps
        .filter((at) => b.excludedDates.includes(dateOf(at)))
        .filter((at) => occurs({ ...timing, excludedDates: [] }, at, dateOf(at)));
      const found = times
        .excluded(after, through)
        .flatMap((one) => one.between(after, through, 999));
      expect(found.sort()).toEqual(removed);
    });
    await fc.assert(law);
  });
});

it("a time that dst Once moves past midnight keeps its date", () => {
  const times = timetable({
    schedule: "30 23 * 3 6",
    monthlyPosition: -1,
    timezone: "America/Nuuk",
    dst: "Once",
  });
  const moved = Date.parse("2025-03-30T01:00Z");
  expect(times.first(moved - 40 * DAY)).toBe(moved);
  expect(times.last(moved - 40 * DAY, moved + 40 * DAY)).toBe(moved);
});

it("finds the rarest position", () => {
  const times = timetable({ schedule: "0 0 * 2 1", monthlyPosition: 5 });
  expect(times.first(Date.parse("2072-03-01"))).toBe(Date.parse("2112-02-29"));
});

it.each<[Timing, string]>([
  [{}, "shape.missing /schedule"],
  [{ everySeconds: 0 }, "limit.range /everySeconds"],
  [{ everySeconds: 5, schedule: "* * * * *" }, "timing.conflict /schedule"],
  [{ everySeconds: 5, monthlyPosition: 1 }, "timing.conflict /monthlyPosition"],
  [{ everySeconds: 5, dst: "Once" }, "timing.conflict /dst"],
  [{ everySeconds: 5, excludedDates: ["2027-02-30"] }, "timing.date /excludedDates/0"],
  [
    { everySeconds: 5, excludedDates: Array(1001).fill("2027-02-03") },
    "limit.range /excludedDates",
  ],
  [{ everySeconds: 5, startAt: "2027-01-01" }, "timing.date /startAt"],
  [{ everySeconds: 5, startAt: iso(DAY), endAt: iso(0) }, "timing.never /endAt"],
  [{ everySeconds: 1, endAt: iso(DAY - 1), excludedDates: ["1970-01-01"] }, "timing.never /endAt"],
  [{ schedule: "0 9 * * 1", monthlyPosition: 0 }, "limit.range /monthlyPosition"],
  [{ schedule: "0 9 * * 1", monthlyPosition: 6 }, "timing.never /monthlyPosition"],
])("refuses invalid timing %#", (timing, expected) => {
  expect(checkTiming(timing).map(({ code, pointer }) => `${code} ${pointer}`)).toEqual([expected]);
});

it.each<[Timing, string]>([
  [{ everySeconds: 1 }, "every second"],
  [{ everySeconds: 5400, endAt: iso(DAY) }, "every 90 minutes, until 1970-01-02T00:00Z"],
  [
    { schedule: "0 9 * * *", monthlyPosition: -2 },
    "0 9 * * *, only on the 2nd to last matching day of the month",
  ],
])("describes %j", (timing, text) => {
  expect(describeTiming(timing, { keepExpression: true })).toBe(text);
});
