import { CronExpressionParser } from "cron-parser";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { dialectStarts } from "../src/crontab.ts";
import { admitSchedule, CRON_DIALECTS, timetable } from "../src/index.ts";
import { dialectCase } from "./support/dialect-cases.ts";

const FAR = Date.parse("2200-01-01T00:00Z");
const HOUR = 3_600_000;
const instant = fc.integer({ min: Date.UTC(2024, 0), max: Date.UTC(2032, 0) });

/** One to three items of a field. cron-parser refuses a value that two of them share. */
function field(min: number, max: number, names = "", extra: readonly fc.Arbitrary<string>[] = []) {
  const value = fc.integer({ min, max });
  const write = (at: number, isNamed: boolean) =>
    (isNamed && names.split(" ")[at - min]) || `${at}`;
  const single = fc.tuple(value, fc.boolean()).map(([at, isNamed]) => write(at, isNamed));
  const range = fc
    .tuple(value, value, fc.boolean())
    .map(([a, b, isNamed]) => `${write(Math.min(a, b), isNamed)}-${write(Math.max(a, b), false)}`);
  const star = fc.constantFrom("*", "?");
  const stepped = fc
    .tuple(fc.oneof(star, single, range), fc.integer({ min: 1, max: max + 2 }))
    .map(([base, step]) => `${base}/${step}`);
  const item = fc.oneof(single, range, stepped, ...extra);
  return fc.oneof(star, item, fc.array(item, { minLength: 2, maxLength: 3 }).map(String));
}

const day = fc.constantFrom("0", "1", "4", "6", "7", "fri", "SUN");
const nthWeekday = fc
  .tuple(fc.oneof(day, fc.constant("*")), fc.integer({ min: 1, max: 5 }))
  .map(([weekday, nth]) => `${weekday}#${nth}`);
const times = fc.tuple(fc.oneof(fc.constant(""), field(0, 59)), field(0, 59), field(0, 23));
const dates = fc.tuple(
  field(1, 31, "", [fc.constant("L")]),
  field(1, 12, "JAN feb MAR APR MAY JUN JUL AUG SEP OCT NOV Dec"),
  fc.oneof(
    {
      weight: 4,
      arbitrary: field(0, 7, "SUN mon TUE WED THU FRI Sat", [day.map((at) => `${at}L`)]),
    },
    { weight: 1, arbitrary: nthWeekday },
  ),
);
const macro = fc
  .constantFrom("yearly", "annually", "monthly", "weekly", "daily", "hourly")
  .chain((word) => fc.constantFrom(word, "minutely", "secondly", "weekdays", "weekends"))
  .map((word) => `@${word}`);
const text = fc.oneof(
  { weight: 10, arbitrary: fc.tuple(times, dates).map((parts) => parts.flat().join(" ")) },
  { weight: 10, arbitrary: dates.map((parts) => `0 9 ${parts.join(" ")}`) },
  { weight: 1, arbitrary: macro },
);

/** The real library's reading of a text. The case is discarded if it refuses the text. */
function real(schedule: string, currentDate: number, tz: string) {
  try {
    return CronExpressionParser.parse(schedule, { currentDate, tz });
  } catch {
    return fc.pre(false) as never;
  }
}

const instantsOf = (found: readonly { getTime(): number }[]) => found.map((at) => at.getTime());

describe("the dialect cron-parser agrees with cron-parser 5 (C14)", () => {
  const dialect = "cron-parser";

  it("on the next and the previous occurrences of every text that it accepts", async () => {
    const zone = fc.constantFrom("UTC", "UTC", "UTC", "Asia/Kolkata");
    await fc.assert(
      fc.property(text, instant, zone, (schedule, after, timezone) => {
        const expected = instantsOf(real(schedule, after, timezone).take(5));
        // It gives up on a rare date after 10,000 steps.
        fc.pre(expected.length > 0);
        const found = timetable({ schedule, dialect, timezone });
        expect(found.between(after, FAR, expected.length)).toEqual(expected);
        for (const [index, at] of expected.entries()) {
          expect(found.last(after, at)).toBe(at);
          expect(found.last(after, at - 1)).toBe(expected[index - 1]);
          expect(found.first(expected[index - 1] ?? after, at - 1)).toBeUndefined();
        }
      }),
    );
  });

  it("when clocks go back, and when they go forward for times on the hour", async () => {
    const minute = fc.constantFrom("0", "30", "*/20", "5,55");
    const change = fc.constantFrom(
      ["Europe/Belgrade", "2026-10-25T01:00Z", "back"] as const,
      ["America/New_York", "2025-11-02T06:00Z", "back"] as const,
      ["Europe/Belgrade", "2026-03-29T01:00Z", "forward"] as const,
      ["America/New_York", "2025-03-09T07:00Z", "forward"] as const,
    );
    await fc.assert(
      fc.property(minute, field(0, 23), change, (minutes, hours, [timezone, at, direction]) => {
        const schedule = `${direction === "back" ? minutes : 0} ${hours} * * *`;
        const after = Date.parse(at) - 4 * HOUR;
        const found = timetable({ schedule, dialect, timezone }).between(after, FAR, 16);
        expect(found).toEqual(instantsOf(real(schedule, after, timezone).take(16)));
      }),
    );
  });
});

describe("a schedule with a dialect", () => {
  it.each(["vixie", "kubernetes"] as const)("occurs when %s starts it (C14)", async (dialect) => {
    const after = fc.constantFrom("2026-03-28T22:00Z", "2026-10-24T22:00Z").map(Date.parse);
    await fc.assert(
      fc.property(dialectCase(dialect), after, ({ text: schedule }, after) => {
        fc.pre(admitSchedule(schedule, { dialect }).ok);
        const timeZone = "Europe/Belgrade";
        const options = { dialect, timeZone, after, limit: 4 } as const;
        const expected = dialectStarts(schedule, options);
        const dst = dialect === "kubernetes" ? "Literal" : undefined;
        const found = timetable({ schedule, dialect, timezone: timeZone, dst });
        expect(found.between(after, FAR, expected.length)).toEqual(expected);
      }),
    );
  });

  it("is either refused with one error, or has an occurrence", async () => {
    const word = fc.string({
      unit: fc.constantFrom(..."*?0125,-/#LW"),
      minLength: 1,
      maxLength: 3,
    });
    const words = fc.array(fc.oneof(fc.constantFrom("*", "?", "1"), fc.constant("1"), word), {
      minLength: 5,
      maxLength: 7,
    });
    const dialects = fc.constantFrom(...CRON_DIALECTS);
    await fc.assert(
      fc.property(words, dialects, (parts, dialect) => {
        const schedule = parts.join(" ");
        const result = admitSchedule(schedule, { dialect });
        if (result.ok) expect(timetable({ schedule, dialect }).first(0)).toBeDefined();
        else expect(result.diagnostics).toMatchObject([{ severity: "error" }]);
      }),
    );
  });
});
