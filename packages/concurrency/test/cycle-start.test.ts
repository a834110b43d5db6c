import { localTime, type TimingInput, timetable } from "@mesh/cron";
import { describe, expect, it } from "vitest";
import { checkSchedule, createSchedule, type ScheduleInput, updateSchedule } from "../src/index.ts";

const now = Date.parse("2027-01-01T00:00Z");
const pay = { name: "pay", schedule: "0 9 * * *", everyDays: 14, timezone: "America/New_York" };
const instantsIn = (help = "") => help.match(/\d{4}-\d\d-\d\dT[\d:]+(Z|[+-]\d\d:\d\d)/g) ?? [];

const create = (spec: ScheduleInput) => createSchedule(spec, { uid: "u", now });
const REFUSAL = expect.objectContaining({
  diagnostics: [expect.objectContaining({ code: "timing.cycle-start", severity: "error" })],
});

function firstDay(spec: TimingInput) {
  const first = timetable(spec).first(now) as number;
  return localTime(first, { timeZone: spec.timezone ?? "UTC" }).local.slice(0, 10);
}

describe("the help for a bound without an offset", () => {
  it.each([
    ["America/New_York", "2027-03-05", "2027-03-05T00:00-05:00"],
    ["America/New_York", "2027-07-02", "2027-07-02T00:00-04:00"],
    ["America/New_York", "2027-03-14T08:30", "2027-03-14T08:30-04:00"],
    ["America/New_York", "5 March 2027 08:30:15", "2027-03-05T08:30:15-05:00"],
    ["Pacific/Kiritimati", "2027-03-05", "2027-03-05T00:00+14:00"],
    ["Asia/Kolkata", "2027-03-05", "2027-03-05T00:00+05:30"],
    // On this day, the clocks skip midnight.
    ["America/Havana", "2027-03-14", "2027-03-14T00:00-05:00"],
    ["UTC", "2027-03-05", "2027-03-05T00:00Z"],
  ])("in %s, turns %s into %s, where the cycle starts", (timezone, startAt, written) => {
    const [error] = checkSchedule({ ...pay, timezone, startAt });
    expect(error).toMatchObject({ code: "timing.date", help: `write it like ${written}` });
    const followed = { ...pay, timezone, startAt: written };
    expect(checkSchedule(followed)).toEqual([]);
    expect(firstDay(followed)).toBe(written.slice(0, 10));
  });

  it.each([
    [{ startAt: "next Friday" }, "2027-01-01T00:00-05:00"],
    [{}, "2027-03-02T10:30-05:00"],
    [{ everyDays: undefined, endAt: "2027-06-30" }, "2027-06-30T23:59-04:00"],
    [{ everyDays: undefined, endAt: "2027-06-30 00:00" }, "2027-06-30T00:00-04:00"],
  ])("has the zone's offset for %j", (fields, example) => {
    expect(instantsIn(checkSchedule({ ...pay, ...fields })[0]?.help)).toEqual([example]);
  });
});

describe("a cycle from a midnight that is another local date", () => {
  it.each([
    "2027-03-05T00:00Z",
    "2027-03-05T00:00:00.000+00:00",
    "Fri, 05 Mar 2027 00:00:00 GMT",
    "2027-03-05T00:00+01:00",
    new Date("2027-03-05"),
    Date.parse("2027-03-05"),
  ])("%j is refused for a new schedule, with help that moves the cycle or keeps it", (startAt) => {
    const found = checkSchedule({ ...pay, startAt }, { now });
    expect(found).toMatchObject([
      { code: "timing.cycle-start", severity: "warning", pointer: "/startAt" },
    ]);
    const specs = instantsIn(found[0]?.help).map((startAt) => ({ ...pay, startAt }));
    expect(specs.map(firstDay)).toEqual(["2027-03-05", "2027-03-18"]);
    expect(specs.flatMap((spec) => checkSchedule(spec, { now }))).toEqual([]);
    expect(specs.map((spec) => firstDay(create(spec).spec))).toEqual(["2027-03-05", "2027-03-18"]);
    expect(() => create({ ...pay, startAt })).toThrow(REFUSAL);
  });

  it("gets the warning with everyWeeks too", () => {
    const spec = { ...pay, everyDays: undefined, everyWeeks: 2, startAt: "2027-03-05T00:00Z" };
    expect(checkSchedule(spec)).toMatchObject([{ code: "timing.cycle-start" }]);
  });

  it("is refused with its local date if the expression never matches", () => {
    const [error] = checkSchedule({ ...pay, schedule: "0 9 * * 5", startAt: "2027-03-05T00:00Z" });
    expect(error?.message).toContain("date of startAt, 2027-03-04 in America/New_York");
  });

  it("keeps its days in a stored schedule, also through an edit of another field", () => {
    const stored = create({ ...pay, startAt: "2027-03-04T19:00-05:00" });
    const spec = { ...pay, startAt: new Date("2027-03-05") };
    expect(updateSchedule(stored, spec, { now }).schedule).toBe(stored);
    const { schedule } = updateSchedule(stored, { ...spec, schedule: "0 10 * * *" }, { now });
    expect(firstDay(schedule.spec)).toBe("2027-03-18");
  });

  it.each([
    { startAt: "2027-03-01T00:00-05:00" },
    { startAt: "2027-03-05T00:00Z", timezone: "Asia/Tokyo" },
    { startAt: "2027-03-05T00:00Z", everyDays: undefined },
    { startAt: "2027-03-05T00:00Z", everyDays: 1 },
  ])("is refused as an edit of %j", (fields) => {
    const spec = { ...pay, startAt: "2027-03-05T00:00Z" };
    expect(() => updateSchedule(create({ ...pay, ...fields }), spec, { now })).toThrow(REFUSAL);
  });

  it.each([
    { startAt: "2027-03-05T00:00Z", timezone: "Asia/Tokyo" },
    { startAt: "2027-03-05T00:00Z", timezone: undefined },
    { startAt: "2027-03-05T00:00Z", everyDays: undefined },
    { startAt: "2027-03-05T00:00Z", everyDays: 1 },
    { startAt: new Date("2027-03-05T00:00+01:00"), timezone: "Europe/Berlin" },
  ])("%j gets no warning", (fields) => {
    expect(checkSchedule({ ...pay, ...fields })).toEqual([]);
  });
});
