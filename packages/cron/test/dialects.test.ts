import { createRequire } from "node:module";
import { join } from "node:path";
import { CronExpressionParser } from "cron-parser";
import { describe, expect, it } from "vitest";
import {
  admitCron,
  admitSchedule,
  type CronDialect,
  checkTiming,
  isCronSyntaxError,
  type Timing,
  timetable,
} from "../src/index.ts";
import { readRows } from "./support/case-rows.ts";

/** A Friday. */
const START = Date.parse("2027-01-01T00:00Z");
const FAR = Date.parse("2100-01-01T00:00Z");

function next(timing: Timing, count: number, after = START): string {
  const found = timetable(timing).between(after, FAR, count);
  return found.map((at) => new Date(at).toISOString().slice(5, 19).replace(/:00$/, "")).join(" ");
}

function refusal(text: string, dialect?: CronDialect) {
  const result = admitSchedule(text, { dialect });
  return result.ok ? undefined : result.diagnostics[0];
}

describe("a schedule with a dialect occurs when that program starts it (C14)", () => {
  it.each<[CronDialect, string, string]>([
    ["vixie", "0 9 * * SAT,7", "01-02T09:00 01-03T09:00 01-09T09:00"],
    ["vixie", "0 9 5 * MON", "01-04T09:00 01-05T09:00 01-11T09:00"],
    ["vixie", "0 9 */2 * MON", "01-11T09:00 01-25T09:00 02-01T09:00"],
    ["vixie", "0 9 30 2 1", "02-01T09:00 02-08T09:00 02-15T09:00"],
    ["vixie", " @weekly\n", "01-03T00:00 01-10T00:00 01-17T00:00"],
    ["kubernetes", "5/25 0 ? * *", "01-01T00:05 01-01T00:30 01-01T00:55"],
    ["kubernetes", "0 9 */2 * MON", "01-01T09:00 01-03T09:00 01-04T09:00"],
    ["quartz", "10/20 0 9 ? * 2 *", "01-04T09:00:10 01-04T09:00:30 01-04T09:00:50"],
    ["quartz", "0 0 9 ? * 6L", "01-29T09:00 02-26T09:00 03-26T09:00"],
    ["quartz", "0 0 9 ? * 6#3", "01-15T09:00 02-19T09:00 03-19T09:00"],
    ["quartz", "0 0 9 L-2 * ?", "01-29T09:00 02-26T09:00 03-29T09:00"],
    ["quartz", "0 0 9 L-30 * ?", "01-01T09:00 03-01T09:00 05-01T09:00"],
    ["quartz", "0 0 9 LW * ?", "01-29T09:00 02-26T09:00 03-31T09:00"],
    ["quartz", "0 0 9 ? * L", "01-02T09:00 01-09T09:00 01-16T09:00"],
    ["quartz", "0 0 9 L 2 ? 2027-2028", "02-28T09:00 02-29T09:00"],
    ["vixie", "0 9 * * SAT-SUN", "01-02T09:00 01-03T09:00 01-09T09:00"],
    ["eventbridge", "0 12 * * ? *", "01-01T12:00 01-02T12:00 01-03T12:00"],
    ["eventbridge", "cron(15 10 ? * 6L 2027)", "01-29T10:15 02-26T10:15 03-26T10:15"],
    ["eventbridge", "cron(0 23-1 ? * 2 *)", "01-04T00:00 01-04T01:00 01-04T23:00"],
    ["cron-parser", "0 9 15,L * *", "01-15T09:00 01-31T09:00 02-15T09:00"],
    ["cron-parser", "0 9 L * 1#1", "01-04T09:00 01-31T09:00 02-01T09:00"],
    ["cron-parser", "0 9 * * 6L", "01-30T09:00 02-27T09:00 03-27T09:00"],
    ["cron-parser", "@secondly", "01-01T00:00:01 01-01T00:00:02 01-01T00:00:03"],
  ])("%s: %j", (dialect, schedule, expected) => {
    expect(next({ schedule, dialect }, 3)).toBe(expected);
  });

  it.each(readRows<{ dialect: CronDialect; text: string; next: string }>("dialects.jsonl"))(
    "$dialect: $text",
    ({ dialect, text, next }) => {
      const expected = next.split(" ").map((time) => Date.parse(`${time}Z`));
      const found = timetable({ schedule: text, dialect });
      expect(found.between(START - 1, Infinity, expected.length)).toEqual(expected);
    },
  );

  it("applies the other timing fields to all its days and seconds", () => {
    const either = { schedule: "0,30 0 9 5 * MON", dialect: "cron-parser" } as const;
    expect(next({ ...either, monthlyPosition: 2 }, 2)).toBe("01-05T09:00 01-05T09:00:30");
    const holiday = { ...either, monthlyPosition: 2, excludedDates: ["2027-01-05"] };
    expect(next(holiday, 1)).toBe("01-11T09:00");
    const [removed] = timetable(holiday).excluded(START, FAR);
    expect(removed?.between(START, FAR, 9)).toHaveLength(2);
    const bounds = { startAt: "2027-01-04T09:00:01Z", endAt: "2027-01-05T09:00:29Z" };
    expect(next({ ...either, ...bounds }, 9)).toBe("01-04T09:00:30 01-05T09:00");
    // Unlike `monthlyPosition: -1`, `L` does not move to the day before a holiday.
    const last = { ...either, schedule: "0 9 L * *", excludedDates: ["2027-01-31"] };
    expect(next(last, 1)).toBe("02-28T09:00");
  });

  it.each<[CronDialect, string, Timing["dst"], string]>([
    ["vixie", "30 2 * * *", undefined, "10-31T00:30 11-01T01:30"],
    ["vixie", "30 2 * * *", "Literal", "10-31T00:30 10-31T01:30"],
    ["vixie", "*/30 2 * * *", undefined, "10-31T00:30 10-31T01:00"],
    ["kubernetes", "30 2 * * *", undefined, "10-31T00:30 11-01T01:30"],
    ["kubernetes", "30 2 * * *", "Literal", "10-31T00:30 10-31T01:30"],
    ["quartz", "0 */30 2 * * ?", undefined, "10-31T00:30 11-01T01:00"],
    ["quartz", "0 30 0-23 * * ?", "Once", "10-31T00:30 10-31T02:30"],
    ["quartz", "0 30 * * * ?", undefined, "10-31T00:30 10-31T01:30"],
    ["spring", "0 30 2 * * *", undefined, "10-31T00:30 11-01T01:30"],
    ["spring", "0 30 * * * *", undefined, "10-31T00:30 10-31T01:30"],
    ["cron-parser", "*/30 2 * * *", undefined, "10-31T00:30 11-01T01:00"],
    ["cron-parser", "30 0-23 * * *", undefined, "10-31T00:30 10-31T01:30"],
  ])("%s: %j with dst %s, when an hour repeats", (dialect, schedule, dst, expected) => {
    const timing = { schedule, dialect, dst, timezone: "Europe/Belgrade" };
    expect(next(timing, 2, Date.parse("2027-10-31T00:10Z"))).toBe(expected);
  });

  it("reads every constant of @nestjs/schedule as cron-parser does", () => {
    // The package's entry point would load all of NestJS.
    const require = createRequire(import.meta.url);
    const root = require.resolve("@nestjs/schedule/package.json");
    const { CronExpression } = require(join(root, "../dist/enums/cron-expression.enum.js"));
    const texts = Object.values<string>(CronExpression);
    expect(texts).toHaveLength(83);
    for (const schedule of texts) {
      const real = CronExpressionParser.parse(schedule, { currentDate: START, tz: "UTC" }).take(4);
      const found = timetable({ schedule, dialect: "cron-parser" }).between(START, FAR, 4);
      expect(found, schedule).toEqual(real.map((date) => date.getTime()));
    }
  });
});

describe("what a dialect cannot convert exactly is refused (C14)", () => {
  it.each<[CronDialect, string, string, string]>([
    ["cron-parser", "H 9 * * *", "no-equal", "H"],
    ["cron-parser", "60 0 9 * * *", "range", "60"],
    ["cron-parser", "0 9 1,L,32 * *", "range", "32"],
    ["cron-parser", "0 9 * * 8L", "range", "8"],
    ["cron-parser", "0 9 * * 1#6", "no-equal", "1#6"],
    ["cron-parser", "0 9 * * 1,2#2", "no-equal", "2#2"],
    ["cron-parser", "0 9 L, * *", "syntax", ""],
    ["cron-parser", "9 * * *", "fields", "9 * * *"],
    ["cron-parser", "0 0 9 * * * 2027", "fields", "0 0 9 * * * 2027"],
    ["cron-parser", "@midnight", "syntax", "@midnight"],
    ["cron-parser", "0 0 30 2 *", "never", "0 0 30 2 *"],
    ["cron-parser", " ", "fields", ""],
    ["vixie", "0 9 L * *", "no-equal", "L"],
    ["vixie", "5/15 * * * *", "step-on-value", "5/15"],
    ["vixie", "0 9 * * * report", "fields", "0 9 * * * report"],
    ["vixie", "@reboot", "no-equal", "@reboot"],
    ["kubernetes", "@every 5m", "no-equal", "@every 5m"],
    ["kubernetes", "TZ=UTC 0 9 * * *", "syntax", "TZ=UTC"],
    ["kubernetes", "0 9 * * 7", "range", "7"],
    ["quartz", "0 0 9 1,15W * ?", "no-equal", "15W"],
    ["quartz", "0 0 9 32W * ?", "no-equal", "32W"],
    ["quartz", "0 0 9 30W 2 ?", "never", "0 0 9 30W 2 ?"],
    ["cron-parser", "0 9 15W * *", "no-equal", "15W"],
    ["cloudflare", "0 9 * * 0", "range", "0"],
    ["cloudflare", "0 9 ? * 2", "syntax", "?"],
    ["cloudflare", "0 22-2 * * *", "range-order", "22-2"],
    ["cloudflare", "0 9 * * SAT-SUN", "range-order", "SAT-SUN"],
    ["cloudflare", "0 5,* * * *", "syntax", "*"],
    ["cloudflare", "0 9 1,L * *", "no-equal", "L"],
    ["cloudflare", "@daily", "syntax", "@daily"],
    ["spring", "0 9 * * *", "fields", "0 9 * * *"],
    ["spring", "0 0 9 * * 6-0", "range-order", "6-0"],
    ["spring", "0 0 9 * * L", "no-equal", "L"],
    ["spring", "0 0 9 L-28 * *", "no-equal", "L-28"],
    ["spring", "0 0 9 L-2W * *", "no-equal", "L-2W"],
    ["spring", "0 0 9 25 * 5L", "no-equal", "5L"],
    ["spring", "0 0 9 1W * 1#1", "no-equal", "1#1"],
    ["spring", "0 0 9 1 * 1#2", "never", "0 0 9 1 * 1#2"],
    ["spring", "0 0 9 1 * 1,8#2", "range", "8"],
    ["quartz", "0 0 9 * * ? 2030-2027", "range-order", "2030-2027"],
    ["vixie", "0 9 * * FRI-MON", "range-order", "FRI-MON"],
    ["vixie", "0 9 * * FRI-SUN/2", "range-order", "FRI-SUN/2"],
    ["eventbridge", "cron(0 24 * * ? *)", "range", "24"],
    ["eventbridge", "0 9 * * ?", "fields", "0 9 * * ?"],
    ["eventbridge", "0 9 * * * *", "syntax", "0 9 * * * *"],
    ["eventbridge", "rate(5 minutes)", "no-equal", "rate(5 minutes)"],
    ["quartz", "0 0 9 L-29 2 ?", "never", "0 0 9 L-29 2 ?"],
  ])("%s: %j", (dialect, text, code, found) => {
    const diagnostic = refusal(text, dialect);
    expect(diagnostic).toMatchObject({ code: `crontab.${code}`, found, help: expect.any(String) });
    expect(text.slice(diagnostic?.range?.start.offset, diagnostic?.range?.end.offset)).toBe(found);
  });

  it("refuses a long text before it reads it", () => {
    expect(refusal(`${"1,".repeat(200)}1 * * * *`, "vixie")?.code).toBe("crontab.too-long");
  });

  it("throws the reason from timetable", () => {
    const read = () => timetable({ schedule: "0 24 * * MON", dialect: "vixie" });
    expect(read).toThrow(expect.toSatisfy(isCronSyntaxError));
    expect(read).toThrow(
      "0 24 * * MON\n    ^^ in the dialect vixie\nhelp: use a value from 0 to 23",
    );
  });

  it("refuses an unknown dialect, and a dialect for an interval", () => {
    const dialect = "bullmq" as CronDialect;
    const message =
      "dialect must be one of cron-parser, vixie, kubernetes, quartz, eventbridge, cloudflare, " +
      'spring, found "bullmq"';
    expect(() => timetable({ schedule: "* * * * *", dialect })).toThrow(message);
    expect(() => admitSchedule("* * * * *", { dialect })).toThrow(message);
    expect(checkTiming({ everySeconds: 5, dialect: "vixie" })).toMatchObject([
      { code: "timing.conflict", pointer: "/dialect" },
    ]);
  });
});

describe("without a dialect", () => {
  it.each([
    ["0 0 9 ? * MON", '"cron-parser" or "quartz" or "spring"'],
    ["0 9 * * 0-7", '"cron-parser" or "vixie"'],
    ["@daily", '"cron-parser" or "vixie" or "kubernetes" or "spring"'],
  ])("%j is refused, and the advice names the dialects that accept it", (text, names) => {
    const advice = `to keep the text as it is, set dialect to ${names}`;
    expect(refusal(text)).toMatchObject({ advice });
  });

  it("names no dialect for a text that none accepts", () => {
    expect(admitSchedule("0 24 * * *")).toEqual(admitCron("0 24 * * *"));
  });
});
