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

describe("clock changes within a year, with both readings (C8, C9)", () => {
  it("a time that comes twice and one that does not exist", () => {
    const found = check(belgrade);
    expect(found).toMatchObject([
      { code: "schedule.clock-change", severity: "warning", pointer: "/schedule" },
      { help: "set dst to the behaviour that you want; it is Literal now" },
    ]);
    expect(found.map(({ message }) => message)).toEqual([
      "on 2026-10-25 the clocks of Europe/Belgrade change, and 02:30 comes twice: " +
        "with dst Literal it runs at 02:30+02:00 and 02:30+01:00, with dst Once it runs at 02:30+02:00",
      "on 2027-03-28 the clocks of Europe/Belgrade change, and 02:30 does not exist: " +
        "with dst Literal it is left out, with dst Once it runs at 03:00+02:00",
    ]);
    expect(check({ ...belgrade, dst: "Once" })[0]?.help).toMatch(/it is Once now$/);
  });

  it("where both readings are one, it says to choose another hour", () => {
    const [twice, never] = check({ ...belgrade, schedule: "*/30 2 * * *" });
    expect(twice?.message).toMatch(
      /02:00 and 02:30 come twice: it runs at 02:00\+02:00, 02:30\+02:00, 02:00\+01:00 and 02:30\+01:00$/,
    );
    expect(never?.message).toMatch(/02:00 and 02:30 do not exist: they are left out$/);
    expect(never?.help).toBe("choose a time that no clock change skips or repeats");
  });

  it("changes at midnight, and by half an hour", () => {
    expect(messages({ schedule: "0 0 * * *", timezone: "Africa/Cairo" })).toEqual([
      expect.stringMatching(
        /^on 2027-04-30 .* 00:00 does not exist: .* Once it runs at 01:00\+03:00$/,
      ),
    ]);
    const howe = messages({ schedule: "0,45 2 * * *", timezone: "Australia/Lord_Howe" });
    expect(howe).toEqual([expect.stringMatching(/^on 2026-10-04 .* 02:00 does not exist/)]);
    const back = messages({ schedule: "45 1 * * *", timezone: "Australia/Lord_Howe" });
    expect(back).toEqual([expect.stringMatching(/^on 2027-04-04 .* 01:45 comes twice/)]);
  });

  it.each([
    ["a day of the week without a change", { ...belgrade, schedule: "30 2 * * 1" }],
    ["every hour", { ...belgrade, schedule: "30 * * * *" }],
    ["every other hour", { ...belgrade, schedule: "0 */2 * * *" }],
    ["a zone without changes", { timezone: "Asia/Kolkata" }],
    ["UTC", { timezone: "UTC" }],
  ])("there is no warning for %s", (_, spec) => {
    expect(check(spec)).toEqual([]);
  });

  it("without `now` clock changes are not checked: time is an argument", () => {
    const spec = { name: "nightly", schedule: "30 2 * * *", ...belgrade };
    expect(checkSchedule(spec)).toEqual([]);
    expect(() => checkSchedule(spec, { now: new Date(now) as unknown as number })).toThrow(
      "pass now.getTime()",
    );
  });
});

describe("a setting that does not do what it seems to say", () => {
  const interval = (days: number) => ({ schedule: "", everySeconds: days * 86_400 });
  const seconds = (field: string) =>
    ({ schedule: `${field} 0 9 * * ?`, dialect: "quartz" }) as const;
  const queue = { concurrencyPolicy: "Queue" } as const;

  it.each([
    [{ startingDeadlineSeconds: 0 }, "schedule.zero-deadline", "remove it to have no deadline"],
    [{ ...interval(14), ...belgrade }, "schedule.interval-of-days", "everyWeeks: 2 and startAt"],
    [{ ...interval(3), ...belgrade }, "schedule.interval-of-days", "everyDays: 3 and startAt"],
    [{ ...interval(1), timezone: "Asia/Tokyo" }, "schedule.interval-of-days", /\* \*" instead$/],
    [{ ...interval(1), ...queue }, "schedule.queue-drops-runs", "set missed to All"],
    [{ ...seconds("0,30"), ...queue }, "schedule.queue-drops-runs", "set missed to All"],
  ])("%j gets a warning, with and without the time", (fields, code, help) => {
    const spec = { name: "a", schedule: "0 9 * * *", ...fields };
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
    queue,
    { ...seconds("30"), ...queue },
    { ...interval(1), ...queue, missed: "All" } as const,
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
