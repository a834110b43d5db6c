import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import {
  type CronDialect,
  describeCron,
  describeTiming,
  parseCron,
  parseSchedule,
} from "../src/index.ts";

const STRICT = [
  ["* * * * *", "Every minute."],
  ["0-59 */2 * * *", "Every minute during every second hour from 00:00 through 22:59."],
  ["1 * * * *", "At 1 minute past every hour."],
  ["0 9 * * *", "At 09:00 every day."],
  ["0 9 * * 1-5", "At 09:00 on Monday through Friday."],
  ["0 9,12,15 * * *", "At 09:00, 12:00 and 15:00 every day."],
  ["0,10 1,2,3 * * *", "At 01:00, 01:10, 02:00, 02:10, 03:00 and 03:10 every day."],
  ["0,10 1-5 * * *", "At 0 and 10 minutes past the hour from 01:00 through 05:10 every day."],
  ["0 1,2,3,4,5,6,7 * * *", "Every hour from 01:00 through 07:00."],
  ["0 9-12,14-17 * * *", "Every hour from 09:00 through 12:00 and from 14:00 through 17:00."],
  ["0 0,6-23 * * *", "Every hour from 06:00 through 23:00 and at 00:00."],
  ["15,45 9-17 * * *", "Every 30 minutes from 09:15 through 17:45."],
  ["*/15 9-17 * * 1-5", "Every 15 minutes from 09:00 through 17:45 on Monday through Friday."],
  ["0 0 */2 * *", "At 00:00 on every odd-numbered day of the month."],
  ["0 0 2-30/2 * *", "At 00:00 on every even-numbered day of the month."],
  ["0 0 2,11,13,23 * *", "At 00:00 on the 2nd, 11th, 13th and 23rd of the month."],
  ["0 0 * * 0,5,6", "At 00:00 on Friday through Sunday."],
  ["0 0 1-7,15-21 * 1", "At 00:00 on the first and third Monday of the month."],
  ["0 0 1-7 * 1-5", "At 00:00 on the 1st through 7th of the month, if that day is a weekday."],
  [
    "0 0 1-7,20 2 5,6",
    "At 00:00 on the 1st through 7th or 20th of February, if that day is a Friday or Saturday.",
  ],
  ["0 0 * 1 *", "At 00:00 every day in January."],
  ["0 * * 1 *", "Every hour in January."],
  ["0 0 * 1 3", "At 00:00 on Wednesday in January."],
  ["0 0 * 3-12 *", "At 00:00 every day in March through December."],
] as const;

const DIALECTS = [
  ["cron-parser", "*/5 * * * * *", "Every 5 seconds"],
  ["cron-parser", "* * 9-17 * * *", "Every second from 09:00:00 through 17:59:59"],
  ["cron-parser", "30 0 9 * * *", "At 09:00:30 every day"],
  ["cron-parser", "30 0 9 * * MON", "At 09:00:30 on Monday"],
  ["cron-parser", "*/20 0 9 * * *", "At 09:00:00, 09:00:20 and 09:00:40 every day"],
  ["cron-parser", "30 0 * * * *", "At 30 seconds past every hour"],
  ["cron-parser", "30 5 * * * *", "At 5 minutes and 30 seconds past every hour"],
  ["cron-parser", "30 */5 * * * *", "Every 5 minutes at 30 seconds past the minute"],
  ["cron-parser", "* */5 * * * *", "Every second during every fifth minute"],
  ["cron-parser", "0 9 L * *", "At 09:00 on the last day of the month"],
  ["cron-parser", "0 9 1,L,15 * *", "At 09:00 on the 1st and 15th and the last day of the month"],
  ["cron-parser", "0 9 * * 5L", "At 09:00 on the last Friday of the month"],
  ["cron-parser", "0 9 1 * 1", "At 09:00 on the 1st of the month and on every Monday"],
  ["vixie", "0 9 1-31 * 1", "At 09:00 every day"],
  ["vixie", "0 9 30 2 1", "At 09:00 on Monday in February"],
  [
    "vixie",
    "0 9 */2 * 1",
    "At 09:00 on every odd-numbered day of the month, if that day is a Monday",
  ],
  ["quartz", "0 0 9 ? * 6#3", "At 09:00 on the third Friday of the month"],
  ["quartz", "0 0 9 ? 3 6#5", "At 09:00 on the fifth Friday of March"],
  ["quartz", "0 0 9 L-1 * ?", "At 09:00 on the second-to-last day of the month"],
  ["quartz", "0 0 9 LW * ?", "At 09:00 on the last weekday of the month"],
  [
    "quartz",
    "0 0 9 * * ? 2030-2050/2",
    "At 09:00 every day in every second year from 2030 through 2050",
  ],
  ["quartz", "0 0 9 L-30 2 ?", "Never: no such date exists"],
] as const;

const REAL: readonly { text: string; dialect?: CronDialect; sentence: string }[] = readFileSync(
  new URL("cases/descriptions.jsonl", import.meta.url),
  "utf8",
)
  .trimEnd()
  .split("\n")
  .map((line) => JSON.parse(line));

describe("C13 describeCron", () => {
  it.each(STRICT)("%s: %s", (text, sentence) => {
    expect(describeCron(parseCron(text))).toBe(sentence);
  });

  it.each(REAL)("$text from $source: $sentence", ({ text, dialect, sentence }) => {
    expect(describeCron(parseSchedule(text, { dialect }))).toBe(sentence);
  });

  it("says every month and weekday by its name", () => {
    const months = Array.from({ length: 12 }, (_, index) => `0 0 1 ${index + 1} *`);
    const names = months.map((text) => describeCron(parseCron(text)).slice(23, -1));
    expect(names.join(" ")).toBe(
      "January February March April May June July August September October November December",
    );
    const weekdays = Array.from({ length: 7 }, (_, index) => `0 0 * * ${index}`);
    const days = weekdays.map((text) => describeCron(parseCron(text)).slice(12, -1));
    expect(days.join(" ")).toBe("Sunday Monday Tuesday Wednesday Thursday Friday Saturday");
  });
});

describe("describeTiming", () => {
  it.each(DIALECTS)("agrees with describeCron in %s on %s: %s", (dialect, schedule, text) => {
    const timing = { schedule, dialect };
    expect(describeCron(parseSchedule(schedule, { dialect }))).toBe(`${text}.`);
    expect(describeTiming(timing)).toBe(text);
    expect(describeTiming(timing, { keepExpression: true })).toBe(`${schedule} (${dialect})`);
  });

  it.each([
    ["timing", undefined],
    ["timing", null],
    ["timing", "0 9 * * *"],
    ["schedule", {}],
    ["schedule", { schedule: 5 }],
    ["everySeconds", { everySeconds: Number.NaN }],
    ["startAt", { everySeconds: 5, startAt: true }],
    ["excludedDates", { everySeconds: 5, excludedDates: "2027-01-01" }],
    ["excludedDates", { everySeconds: 5, excludedDates: [new Date(0)] }],
  ])("names %s in the error for %o", (name, timing) => {
    expect(() => describeTiming(timing as never)).toThrow(`${name} must be`);
  });
});
