import { describe, expect, it } from "vitest";
import { checkSchedule, createSchedule, type ScheduleSpec } from "../src/index.ts";
import { at } from "./example-schedule.ts";

const now = at("12:00", "2026-09-13");
const check = (spec: Partial<ScheduleSpec>) =>
  checkSchedule({ name: "nightly", schedule: "30 2 * * *", ...spec }, { now });
const messages = (spec: Partial<ScheduleSpec>) => check(spec).map(({ message }) => message);
const belgrade = { timezone: "Europe/Belgrade" } as const;

describe("what to know of a schedule before it is stored", () => {
  it("a valid spec has no diagnostics", () => {
    expect(check({})).toEqual([]);
    expect(check({ ...belgrade, schedule: "0 3 * * *" })).toEqual([]);
  });

  it("both day fields restricted is a warning, which createSchedule does not give (C3)", () => {
    const spec = { name: "report", schedule: "0 0 1 * 1" };
    expect(checkSchedule(spec)).toMatchObject([
      { code: "cron.both-day-fields", severity: "warning", pointer: "/schedule" },
    ]);
    expect(createSchedule(spec, { uid: "s1", now }).spec.schedule).toBe("0 0 1 * 1");
  });

  it("every problem is in the list, those that createSchedule refuses a spec for", () => {
    const spec = { name: "A", schedule: "0 24 1 * 1", timezone: "Nowhere", retries: 1 };
    const found = checkSchedule(spec as ScheduleSpec, { now });
    expect(found.map(({ code, severity }) => `${severity} ${code}`)).toEqual([
      "error name.invalid",
      "error shape.unknown-key",
      "error cron.range",
      "error timezone.unknown",
    ]);
    expect(() => createSchedule(spec, { uid: "s1", now })).toThrow(
      expect.objectContaining({ diagnostics: found }),
    );
  });
});

describe("clock changes within a year (C8, C9)", () => {
  const literal = { ...belgrade, dst: "Literal" } as const;

  it("dst Literal gets a warning for a repeated time, and one for a skipped time", () => {
    const warning = {
      code: "schedule.clock-change",
      severity: "warning",
      pointer: "/schedule",
      help: "remove dst to run it once",
    };
    expect(check(literal)).toMatchObject([warning, warning]);
    expect(messages(literal)).toEqual([
      "Europe/Belgrade repeats 02:00 to 03:00 on 2026-10-25: with dst Literal, a run in that time starts twice",
      "Europe/Belgrade skips 02:00 to 03:00 on 2027-03-28: with dst Literal, a run in that time is left out",
    ]);
  });

  it.each([
    ["0 0 * * *", "Africa/Cairo", "skips 00:00 to 01:00 on 2027-04-30"],
    ["30 23 * * *", "Africa/Cairo", "repeats 23:00 to 00:00 on 2026-10-29"],
    ["0,45 2 * * *", "Australia/Lord_Howe", "skips 02:00 to 02:30 on 2026-10-04"],
    ["45 1 * * *", "Australia/Lord_Howe", "repeats 01:30 to 02:00 on 2027-04-04"],
  ])("for %s, the warning says that %s %s", (schedule, timezone, change) => {
    expect(messages({ ...literal, schedule, timezone })).toEqual([expect.stringContaining(change)]);
  });

  it.each([
    ["the default", belgrade],
    ["dst Once", { ...belgrade, dst: "Once" } as const],
    ["a day of the week without a change", { ...literal, schedule: "30 2 * * 1" }],
    ["every hour", { ...literal, schedule: "30 * * * *" }],
    ["every hour as a range", { ...literal, schedule: "30 0-23 * * *" }],
    ["every other hour", { ...literal, schedule: "0 */2 * * *" }],
    ["a schedule that ends before the change", { ...literal, endAt: "2026-10-24T12:00Z" }],
    ["a zone without changes", { ...literal, timezone: "Asia/Kolkata" }],
    ["UTC", { ...literal, timezone: "UTC" }],
  ])("there is no warning for %s", (_, spec) => {
    expect(check(spec)).toEqual([]);
  });

  it.each([
    [{ ...literal, schedule: "30 2 25-31 3 0" }, true],
    [{ ...belgrade, schedule: "*/30 2 25-31 3 0" }, false],
    [{ ...belgrade, schedule: "30 2 25-31 3 0" }, false],
    [{ ...belgrade, startAt: "2070-01-01T00:00Z" }, false],
  ])("%j can never run, because each of its times is skipped: %s", (spec, isSkipped) => {
    expect(check(spec).some(({ code }) => code === "timing.never")).toBe(isSkipped);
  });

  it("without `now` clock changes are not checked: time is an argument", () => {
    const spec = { name: "nightly", schedule: "30 2 * * *", ...literal };
    expect(checkSchedule(spec)).toEqual([]);
  });
});

describe("a setting that does not do what it seems to say", () => {
  const interval = (days: number) => ({ schedule: "", everySeconds: days * 86_400 });
  const seconds = (field: string) =>
    ({ schedule: `${field} 0 9 * * ?`, dialect: "quartz" }) as const;
  const queue = { concurrencyPolicy: "Queue" } as const;

  it.each([
    [{ ...interval(14), ...belgrade }, "schedule.interval-of-days", "everyWeeks: 2 and startAt"],
    [{ ...interval(3), ...belgrade }, "schedule.interval-of-days", "everyDays: 3 and startAt"],
    [{ ...interval(1), timezone: "Asia/Tokyo" }, "schedule.interval-of-days", /\* \*" instead$/],
  ])("%j gets a warning, with and without the time", (fields, code, help) => {
    const spec = { name: "a", ...fields };
    for (const found of [checkSchedule(spec), checkSchedule(spec, { now })]) {
      expect(found).toMatchObject([{ code, severity: "warning" }]);
      expect(found[0]?.help).toMatch(help);
    }
  });

  it.each([
    { startingDeadlineSeconds: 1 },
    interval(14),
    { ...interval(14), timezone: "UTC" },
    { ...interval(1.5), ...belgrade },
    { ...seconds("0,30"), ...queue },
    { ...interval(1), ...queue },
    { ...interval(1), ...queue, missed: "Latest" } as const,
    { ...interval(1), concurrencyPolicy: "Forbid" } as const,
  ])("%j is not one", (fields) => {
    expect(check(fields)).toEqual([]);
  });

  it.each(["zone", "TZ"])("%s is refused with the right name", (name) => {
    const fields = { [name]: "Asia/Tokyo" };
    expect(check(fields)[0]?.help).toContain("timezone");
  });
});
