import { describe, expect, it } from "vitest";
import { createSchedule, type ScheduleSpec, ScheduleSpecError } from "../src/index.ts";

const good = { name: "report", schedule: "0 9 * * 1-5" } as const;

function refusal(spec: unknown): ScheduleSpecError {
  try {
    createSchedule(spec as ScheduleSpec, { uid: "s1", now: 0 });
  } catch (error) {
    if (error instanceof ScheduleSpecError) return error;
    throw error;
  }
  throw new Error("it was accepted");
}

describe("specs (D1)", () => {
  it("every default that a decision reads is written out", () => {
    expect(createSchedule(good, { uid: "s1", now: 0 })).toEqual({
      v: 2,
      uid: "s1",
      spec: {
        name: "report",
        schedule: "0 9 * * 1-5",
        timezone: "UTC",
        dst: "Once",
        concurrencyPolicy: "Allow",
        missed: "All",
        missedScheduleLimit: 100,
        suspended: false,
      },
      generation: 1,
      createdAt: 0,
    });
  });

  it("every field that is given arrives unchanged, `undefined` is as absent", () => {
    const spec: Required<Omit<ScheduleSpec, "everySeconds" | "everyDays">> = {
      dialect: "vixie",
      everyWeeks: 2,
      monthlyPosition: -1,
      excludedDates: ["2027-12-31"],
      startAt: "2027-01-01T00:00:00.000Z",
      endAt: "2028-01-01T00:00:00.000Z",
      spreadSeconds: 60,
      name: "report",
      schedule: " 0 9 * * 1-5 ",
      timezone: "Europe/Belgrade",
      dst: "Once",
      concurrencyPolicy: "Queue",
      missed: "Latest",
      missedScheduleLimit: 0,
      startingDeadlineSeconds: 600,
      suspended: true,
      successfulJobsHistoryLimit: 3,
      failedJobsHistoryLimit: 1,
    };
    expect(createSchedule(spec, { uid: "s1", now: 0 }).spec).toEqual(spec);
    const absent = Object.fromEntries(Object.keys(spec).map((key) => [key, undefined]));
    expect(createSchedule({ ...absent, ...good }, { uid: "s1", now: 0 }).spec).toStrictEqual(
      createSchedule(good, { uid: "s1", now: 0 }).spec,
    );
  });

  it("all problems at once, each with its pointer", () => {
    const error = refusal({
      name: "Report",
      schedule: "0 24 * * *",
      timezone: "Europe/Belgrad",
      timeZone: "UTC",
      concurrencyPolicy: "allow",
      missed: 1,
      missedScheduleLimit: 2.5,
      startingDeadlineSeconds: -1,
      suspended: "no",
    });
    expect(error.diagnostics.map(({ code, pointer }) => `${code} ${pointer}`)).toEqual([
      "name.invalid /name",
      "shape.enum /concurrencyPolicy",
      "shape.enum /missed",
      "shape.type /missedScheduleLimit",
      "limit.range /startingDeadlineSeconds",
      "shape.type /suspended",
      "shape.unknown-key /timeZone",
      "cron.range /schedule",
      "timezone.unknown /timezone",
    ]);
  });

  it.each([
    [null, "shape.type", "", "must be a map"],
    [[], "shape.type", "", "must be a map"],
    [undefined, "shape.type", "", "must be plain data that JSON can represent"],
    [{ name: "a" }, "shape.missing", "/schedule", "schedule is missing"],
    [{ schedule: "* * * * *" }, "shape.missing", "/name", "name is missing"],
    [{ ...good, name: "" }, "shape.empty", "/name", "must not be empty"],
    [{ ...good, name: 7 }, "shape.type", "/name", "must be a string"],
    [{ ...good, schedule: "" }, "shape.empty", "/schedule", "must not be empty"],
    [{ ...good, schedule: ["*"] }, "shape.type", "/schedule", "must be a string"],
    [{ ...good, timezone: "" }, "shape.empty", "/timezone", "must not be empty"],
    [
      { ...good, name: "x".repeat(41) },
      "name.invalid",
      "/name",
      "must be a DNS-1123 label of at most 40 characters",
    ],
    [
      { ...good, name: "-a" },
      "name.invalid",
      "/name",
      "must be a DNS-1123 label of at most 40 characters",
    ],
    [
      { ...good, name: "a-" },
      "name.invalid",
      "/name",
      "must be a DNS-1123 label of at most 40 characters",
    ],
    [
      { ...good, name: "a_b" },
      "name.invalid",
      "/name",
      "must be a DNS-1123 label of at most 40 characters",
    ],
    [{ ...good, suspend: true }, "shape.unknown-key", "/suspend", '"suspend" is not a known field'],
    [{ ...good, "a/b~c": 1 }, "shape.unknown-key", "/a~1b~0c", '"a/b~c" is not a known field'],
    [{ ...good, dst: "once" }, "shape.enum", "/dst", "must be one of Literal, Once"],
    [{ ...good, missed: "Newest" }, "shape.enum", "/missed", "must be one of All, Latest, None"],
    [
      { ...good, concurrencyPolicy: false },
      "shape.enum",
      "/concurrencyPolicy",
      "must be one of Allow, Forbid, Replace, Skip, Queue, Supersede",
    ],
    [
      { ...good, missedScheduleLimit: 10_001 },
      "limit.range",
      "/missedScheduleLimit",
      "must be a whole number from -1000000000 to 10000",
    ],
    [
      { ...good, missedScheduleLimit: "2" },
      "shape.type",
      "/missedScheduleLimit",
      "must be a whole number",
    ],
    [
      { ...good, startingDeadlineSeconds: Number.NaN },
      "shape.type",
      "/startingDeadlineSeconds",
      "must be plain data that JSON can represent",
    ],
  ])("%j is refused", (spec, code, pointer, message) => {
    expect(refusal(spec).diagnostics).toMatchObject([
      { code, pointer, message, severity: "error" },
    ]);
  });

  it("unknown policies are refused with the allowed ones", () => {
    for (const concurrencyPolicy of ["allow", "Never"]) {
      expect(refusal({ ...good, concurrencyPolicy }).diagnostics).toMatchObject([
        {
          code: "shape.enum",
          pointer: "/concurrencyPolicy",
          found: JSON.stringify(concurrencyPolicy),
          allowed: ["Allow", "Forbid", "Replace", "Skip", "Queue", "Supersede"],
        },
      ]);
    }
  });

  it("a typo gets the nearest name as a suggestion", () => {
    const helpFor = (extra: object): string | undefined =>
      refusal({ ...good, ...extra }).diagnostics[0]?.help;
    expect(helpFor({ suspend: true })).toBe("write suspended");
    expect(helpFor({ timeZone: "UTC" })).toBe("write timezone");
    expect(helpFor({ missedschedulelimit: 2 })).toBe("write missedScheduleLimit");
    expect(helpFor({ concurrencyPolicy: "forbid" })).toBe("write Forbid");
    expect(helpFor({ jobTemplate: {} })).toMatch(/^use one of name, schedule, timezone/);
    expect(helpFor({ [`x${"y".repeat(5000)}`]: 1 })).toMatch(
      /^use one of name, schedule, timezone/,
    );
  });

  it("the error's text lists where, what and help", () => {
    expect(refusal({ ...good, suspend: true, dst: 1 }).message).toBe(
      [
        "invalid schedule (2 problems)",
        "  /dst: must be one of Literal, Once, found 1",
        '  /suspend: "suspend" is not a known field',
        "    help: write suspended",
      ].join("\n"),
    );
  });

  it("an expression that no date can match is refused (C12)", () => {
    expect(refusal({ ...good, schedule: "0 0 30 2 *" }).diagnostics).toMatchObject([
      { code: "cron.never", pointer: "/schedule" },
    ]);
  });

  it("a zone is refused unless spelled as the database has it (C7)", () => {
    for (const timezone of ["Local", "EST5", "utc+1", "europe/belgrade", "CEST", "+02:00"]) {
      expect(refusal({ ...good, timezone }).diagnostics).toMatchObject([
        { code: "timezone.unknown", pointer: "/timezone" },
      ]);
    }
  });

  it.each([
    [{ uid: "", now: 0 }, TypeError, "uid must be a non-empty string"],
    [{ uid: "s1", now: "0" }, TypeError, "now must be epoch milliseconds"],
    [{ uid: "s1", now: Number.NaN }, RangeError, "now must be whole milliseconds"],
    [{ uid: "s1", now: 0.5 }, RangeError, "now must be whole milliseconds"],
    [{ uid: "s1", now: 253_402_300_800_000 }, RangeError, "years 0000 to 9999"],
    [{ uid: "s1", now: -62_167_219_200_001 }, RangeError, "years 0000 to 9999"],
  ])("a programming mistake is named: %j", (options, type, message) => {
    const create = (): unknown => createSchedule(good, options as { uid: string; now: number });
    expect(create).toThrow(type);
    expect(create).toThrow(message);
  });

  it("the error is plain data as JSON, and known across copies by its brand", () => {
    const error = refusal({ ...good, dst: "once" });
    expect(JSON.parse(JSON.stringify(error))).toEqual({
      name: "ScheduleSpecError",
      message: error.message,
      diagnostics: error.diagnostics,
    });
  });
});
