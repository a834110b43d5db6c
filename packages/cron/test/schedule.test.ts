import { describe, expect, it } from "vitest";
import { convertCrontab } from "../src/crontab.ts";
import {
  admitCron,
  admitSchedule,
  type CronDialect,
  checkTiming,
  formatCron,
  isSatisfiable,
  nextOccurrence,
  occurrencesBetween,
  parseCron,
  parseSchedule,
  previousOccurrence,
  safeParseCron,
  safeParseSchedule,
  timetable,
} from "../src/index.ts";

const quartz = { dialect: "quartz" } as const;

describe("parseSchedule", () => {
  it.each<[CronDialect, string, string]>([
    ["vixie", " 00  09 * jan mon-fri", "0 9 * JAN MON-FRI"],
    ["cron-parser", "@daily", "0 0 * * *"],
    ["quartz", "00 0 9 l-2 * ? 2027", "0 0 9 L-2 * ? 2027"],
    ["eventbridge", "cron(0 12 * * ? *)", "0 12 * * ? *"],
  ])("formats the %s text %j in its dialect", (dialect, text, expected) => {
    expect(formatCron(parseSchedule(text, { dialect }))).toBe(expected);
  });

  it.each(["0 0 0 30 2 ?", "0 0 0 29 2 ? 2027", "0 0 0 ? 2 2#5 2027", "0 0 0 L-30 4 ?"])(
    "warns that %s never occurs, which admitSchedule refuses",
    (text) => {
      const never = [{ code: "crontab.never" }];
      expect(isSatisfiable(parseSchedule(text, quartz))).toBe(false);
      expect(safeParseSchedule(text, quartz)).toMatchObject({ warnings: never });
      expect(admitSchedule(text, quartz)).toMatchObject({ diagnostics: never });
    },
  );

  it.each(["timeZone", "timezone", "dst", "hashSeed"])("refuses the option %s", (name) => {
    expect(() => parseSchedule("0 9 * * *", { [name]: "x" })).toThrow(`${name} is not an option`);
  });

  it.each([parseCron, safeParseCron, admitCron])("is named by %o for a dialect", (parse) => {
    for (const options of [{ dialect: "vixie" }, "vixie"]) {
      const call = () => Reflect.apply(parse, undefined, ["0 0 13 * 5", options]);
      expect(call).toThrow("pass a dialect to parseSchedule");
    }
    expect(["0 9 * * *", "0 8 * * *"].map<unknown>(parse)).toHaveLength(2);
  });
});

describe("the years of a schedule", () => {
  const schedule = "0 0 0 1 1 ? 2030,2150";

  it("are those of its time zone, however far away", () => {
    const [parsed, options] = [parseSchedule(schedule, quartz), { timeZone: "Asia/Tokyo" }];
    const first = Date.parse("2029-12-31T15:00Z");
    const last = Date.parse("2149-12-31T15:00Z");
    const next = [0, first, last].map((at) => nextOccurrence(parsed, at, options));
    expect(next).toEqual([first, last, undefined]);
    const previous = [last, first].map((at) => previousOccurrence(parsed, at, options));
    expect(previous).toEqual([first, undefined]);
  });

  it("end a timing", () => {
    const timing = { schedule, ...quartz };
    expect(checkTiming({ ...timing, monthlyPosition: 1 })).toEqual([]);
    expect(checkTiming(timing, { after: Date.UTC(2150, 0) })).toMatchObject([
      { code: "timing.never", pointer: "/schedule" },
    ]);
  });
});

describe.each<[CronDialect, string]>([
  ["quartz", "0 30 2 * * ?"],
  ["eventbridge", "30 2 * * ? *"],
])("02:30 in %s", (dialect, text) => {
  it.each([
    [undefined, 1, 1],
    ["Once", 1, 1],
    ["Literal", 0, 2],
  ] as const)("with dst %s runs %i times in spring and %i in autumn", (dst, ...expected) => {
    const counts = ["2027-03-28", "2027-10-31"].map(Date.parse).map((after) => {
      const options = { timeZone: "Europe/Berlin", dst };
      const window = { after, through: after + 36e6 };
      return occurrencesBetween(parseSchedule(text, { dialect }), window, options).length;
    });
    expect(counts).toEqual(expected);
  });
});

describe("a step that is longer than its field", () => {
  it.each<[CronDialect | undefined, string, string]>([
    [undefined, "0-59/90,7 * * * *", "0-59/90"],
    ["cron-parser", "*/90 9-17 * * MON,5L", "*/90"],
    ["cron-parser", "*/90 * * * * *", "*/90"],
    ["quartz", "0 0/90 * * * ?", "0/90"],
    ["eventbridge", "cron(0 1/36 * * ? *)", "1/36"],
    ["vixie", "0 0 * * */8", "*/8"],
  ])("gets one warning in the dialect %s: %s", (dialect, text, found) => {
    const warnings = [{ code: "cron.step-unreached", found }];
    expect(admitSchedule(text, { dialect })).toMatchObject({ warnings });
  });

  it("names Monday for Spring's weekdays", () => {
    expect(admitSchedule("0 0 9 * * */8", { dialect: "spring" })).toMatchObject({
      warnings: [{ message: "weekday has 7 values, so */8 matches only 1" }],
    });
  });

  it("gets it in a crontab too", () => {
    const [line] = convertCrontab("*/90 * * * * report", { dialect: "vixie" });
    expect(line?.notes).toMatchObject([{ code: "cron.step-unreached" }]);
  });
});

describe("a warning", () => {
  it.each<[CronDialect | undefined, string, string, string]>([
    [undefined, "0 0 13 * 5", "cron.both-day-fields", "0 0 13 * 5"],
    [undefined, " 0  1,*/90 * * *", "cron.step-unreached", "*/90"],
    [undefined, "0 0 30 2 *", "cron.never", "0 0 30 2 *"],
    [undefined, "0 0 31 * *", "cron.short-months", "0 0 31 * *"],
    ["quartz", "0 0 0 31W * ?", "cron.short-months", "0 0 0 31W * ?"],
    ["cron-parser", "0 15 6 1-7 * MON", "crontab.either-day", "0 15 6 1-7 * MON"],
  ])("in the dialect %s marks its part of %j", (dialect, text, code, part) => {
    const result = safeParseSchedule(text, { dialect });
    const marks = (result.ok ? result.warnings : []).map(({ code, range }) => [
      code,
      range && text.slice(range.start.offset, range.end.offset),
    ]);
    expect(marks).toEqual([[code, part]]);
  });

  it.each([
    ["0 0 31 * *", "February, April, June, September and November: there is no day 31"],
    ["0 0 30,31 1-4 *", "February: there is no day 30"],
    ["0 0 29 * *", "February, except in a leap year: there is no day 29"],
  ])("names the months in which %s does not run", (text, months) => {
    expect(admitCron(text)).toMatchObject({
      warnings: [{ message: `it does not run in ${months}` }],
    });
  });

  it.each(["0 0 29 2 *", "0 0 31 1,3 *", "0 0 28-31 * *", "0 0 31,L * *", "0 0 * * 5#5"])(
    "is not given for the months of %s",
    (text) => {
      expect(admitSchedule(text, { dialect: "cron-parser" })).toMatchObject({ warnings: [] });
    },
  );
});

describe("timetable", () => {
  const [after, through] = [new Date("2027-01-11"), new Date("2027-01-18")];

  it("takes Dates, and either spelling of the time zone", () => {
    const times = timetable({ schedule: "0 9 * * *", timeZone: "America/New_York" });
    expect(times.first(after)).toBe(Date.parse("2027-01-11T14:00Z"));
  });

  it("lists a range without a limit, unless it is very long", () => {
    expect(timetable({ schedule: "0 9 * * *" }).between(after, through)).toHaveLength(7);
    expect(() => timetable({ everySeconds: 1 }).between(after, through)).toThrow("pass a limit");
  });
});
