import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  checkTiming,
  describeTiming,
  localTime,
  occurrencesBetween,
  parseSchedule,
  type Timing,
  timetable,
} from "../src/index.ts";

const DAY = 86_400_000;
const iso = (at: number) => new Date(at).toISOString();

function firstRuns(timing: Timing, count: number): string {
  const timeZone = timing.timezone ?? "UTC";
  const runs = timetable(timing).between(0, Date.UTC(2100, 0), count);
  return runs.map((at) => localTime(at, { timeZone }).local.slice(5)).join(" ");
}

const payroll = {
  schedule: "30 10 * * 2",
  everyWeeks: 2,
  startAt: "2027-03-02T10:30+01:00",
  timezone: "Europe/Berlin",
};

it.each<[string, Timing, string]>([
  ["keeps its local time", {}, "03-02T10:30 03-16T10:30 03-30T10:30"],
  [
    "begins its first week on any weekday",
    { startAt: "2027-03-03T00:00+01:00" },
    "03-09T10:30 03-23T10:30 04-06T10:30",
  ],
  [
    "counts from the local date, not from that in UTC",
    { startAt: "2027-03-02T23:30Z" },
    "03-09T10:30 03-23T10:30 04-06T10:30",
  ],
  [
    "counts the first day also if its time has passed",
    { startAt: "2027-03-02T12:00+01:00" },
    "03-16T10:30 03-30T10:30 04-13T10:30",
  ],
  [
    "is not moved by an excluded date",
    { excludedDates: ["2027-03-16"] },
    "03-02T10:30 03-30T10:30 04-13T10:30",
  ],
  [
    "crosses a year of 53 weeks",
    { startAt: "2026-12-22T00:00Z" },
    "12-22T10:30 01-05T10:30 01-19T10:30",
  ],
  [
    "gives monthlyPosition its days to count",
    { monthlyPosition: 2 },
    "03-16T10:30 04-27T10:30 05-25T10:30",
  ],
  [
    "takes a dialect",
    { schedule: "0 30 10 ? * TUE,THU", dialect: "quartz" },
    "03-02T10:30 03-04T10:30 03-16T10:30",
  ],
])("every other Tuesday %s", (_, fields, runs) => {
  expect(firstRuns({ ...payroll, ...fields }, 3)).toBe(runs);
});

it("everyDays counts calendar days, also those that the expression does not match", () => {
  const timing = { schedule: "0 9 * * 1-5", everyDays: 3, startAt: "2027-01-25T00:00Z" };
  expect(firstRuns(timing, 4)).toBe("01-25T09:00 01-28T09:00 02-03T09:00 02-09T09:00");
});

it("a cycle has the occurrences of its expression on the days that a counter selects", async () => {
  const timings = fc.record({
    schedule: fc.constantFrom("30 10 * * 2", "30 2 * * *", "0 0,23 * * 0,6", "0 9 1-9,28-31 * *"),
    timezone: fc.constantFrom("UTC", "Europe/Berlin", "America/Santiago", "Pacific/Kiritimati"),
    dst: fc.constantFrom("Literal" as const, "Once" as const),
  });
  const starts = fc.integer({ min: 0, max: 400 * 48 }).map((n) => Date.UTC(2027, 0) + n * 1.8e6);
  const fields = fc.constantFrom("everyWeeks" as const, "everyDays" as const);
  const counts = fc.integer({ min: 1, max: 9 });
  const law = fc.property(timings, starts, fields, counts, fc.nat(), (rule, start, field, n, i) => {
    const { schedule, timezone: timeZone, dst } = rule;
    const dateOf = (at: number) => localTime(at, { timeZone }).local.slice(0, 10);
    const [on, length] = field === "everyWeeks" ? [7, 7 * n] : [1, n];
    const selected = new Set<string>();
    for (let day = 0, counter = 0; day < 125; day++) {
      if (counter < on) selected.add(iso(Date.parse(dateOf(start)) + day * DAY).slice(0, 10));
      counter = counter + 1 === length ? 0 : counter + 1;
    }
    const through = start + 120 * DAY;
    const range = { after: start - 1, through };
    const all = occurrencesBetween(parseSchedule(schedule), range, { timeZone, dst, limit: 999 });
    const expected = all.filter((at) => selected.has(dateOf(at)));
    const times = timetable({ ...rule, [field]: n, startAt: iso(start) });
    expect(times.between(start - 99 * DAY, through)).toEqual(expected);
    const cut = all[i % all.length] as number;
    expect(times.first(cut, through)).toBe(expected.find((at) => at > cut));
    expect(times.last(0, cut)).toBe(expected.findLast((at) => at <= cut));
  });
  await fc.assert(law);
});

describe.each([
  ["everyWeeks", 7],
  ["everyDays", 1],
] as const)("%s is 1 to 1000", (field, unitDays) => {
  it("and repeats after exactly that many", async () => {
    const edges = [0, 1, 1000, 1001, -1, 1.5, Number.NaN];
    const law = fc.property(fc.integer({ min: -2, max: 1002 }), (count) => {
      const timing = { schedule: "0 9 * * *", [field]: count, startAt: "2027-01-01T00:00Z" };
      const isValid = Number.isInteger(count) && count >= 1 && count <= 1000;
      const pointers = checkTiming(timing).map(({ pointer }) => pointer);
      expect(pointers).toEqual(isValid ? [] : [`/${field}`]);
      if (!isValid) return;
      const runs = timetable(timing).between(0, Date.UTC(2100, 0), unitDays + 1);
      expect(runs.at(-1)).toBe(Date.parse("2027-01-01T09:00Z") + count * unitDays * DAY);
    });
    await fc.assert(law, { numRuns: 25, examples: edges.map((edge): [number] => [edge]) });
  });
});

it.each<[Timing, string]>([
  [{ startAt: undefined }, "shape.missing /startAt"],
  [{ everyDays: 14 }, "timing.conflict /everyDays"],
  [{ schedule: undefined, everySeconds: 60 }, "timing.conflict /everyWeeks"],
  [{ everyWeeks: 0 }, "limit.range /everyWeeks"],
])("%j is refused by checkTiming and by timetable", (fields, expected) => {
  const timing = { ...payroll, ...fields };
  expect(checkTiming(timing).map(({ code, pointer }) => `${code} ${pointer}`)).toEqual([expected]);
  expect(() => timetable(timing)).toThrow(/everyWeeks/);
});

it("a cycle that misses every day of its expression is an error", () => {
  const fromMonday = { schedule: "30 10 * * 2", everyDays: 14, startAt: "2027-03-01T00:00Z" };
  expect(checkTiming(fromMonday)).toMatchObject([{ code: "timing.never", pointer: "/everyDays" }]);
});

it.each<[Timing, string]>([
  [{ schedule: "30 10 * * 2", everyWeeks: 2 }, "At 10:30 on Tuesday, every 2 weeks"],
  [{ schedule: "30 10 * * 2", everyWeeks: 1 }, "At 10:30 on Tuesday, every week"],
  [{ schedule: "30 10 * * *", everyDays: 3 }, "At 10:30, every 3 days"],
])("describes %j", (timing, text) => {
  const startAt = "2027-03-02T00:00Z";
  expect(describeTiming({ ...timing, startAt })).toBe(`${text}, from ${startAt}`);
});

it.each([Date.parse(payroll.startAt), new Date(payroll.startAt)])(
  "a preview takes the bound %j, as a schedule does",
  (startAt) => {
    const timing = { ...payroll, startAt, endAt: startAt };
    expect(checkTiming(timing)).toEqual([]);
    expect(timetable(timing).between(0, Date.UTC(2100, 0))).toEqual([Number(startAt)]);
    expect(describeTiming(timing)).toMatch(/from 2027-03-02T09:30Z, until 2027-03-02T09:30Z$/);
    expect(() => timetable({ ...timing, endAt: new Date("soon") })).toThrow("timing.endAt");
  },
);
