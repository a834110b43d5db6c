import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { formatValues } from "../src/format/format.ts";
import {
  type CronSchedule,
  describeCron,
  occurrencesBetween,
  parseCron,
  parseSchedule,
} from "../src/index.ts";
import { cronCase } from "../src/testing.ts";

// Random schedules rarely resemble each other, so most of these tests take every combination of
// fields that differ only a little.
const SIXTY = "* 0 1 30 0,1 */30 15/30 */10 5/10 0-40/10 */7 0-4".split(" ");
const HOURS = "* 0 9 */2 1/2 0-20/2 */5 */12 9-12 9-12,14-17 9-16,18 22-1".split(" ");
const DATES = "* 1 1,15 1-7 1-8 15-21 1-7,15-21 29-31 */2 2-30/2 1-29/2 3-31/2 */3".split(" ");
const WEEKDAYS = "* 0 5 1-5 0,6 0,5,6".split(" ");
const MONTHS = ["*", "1", "*/2", "1-9/2"];

const combine = (...fields: readonly (readonly string[])[]): readonly string[] =>
  fields.reduce((texts, field) => texts.flatMap((text) => field.map((one) => `${text} ${one}`)));
const quartz = (text: string): CronSchedule => parseSchedule(text, { dialect: "quartz" });
const timesOfDay = combine(SIXTY, SIXTY, HOURS, ["* * ?"]).map(quartz);

describe("C13 descriptions are exact", () => {
  it("different fields have different sentences", async () => {
    const record = meaningsBySentence();
    await fc.assert(
      fc.property(cronCase(), ({ text, ...fields }) => {
        const sentence = describeCron(parseCron(text));
        record(sentence, JSON.stringify(fields));
        const both = fields.dayOfMonth.length < 31 && fields.dayOfWeek.length < 7;
        expect(/if that day is|(first|second|third|fourth|fifth) \w+day/.test(sentence)).toBe(both);
      }),
    );
  });

  it("the same values have the same sentence, however they are written or parsed", async () => {
    await fc.assert(
      fc.property(cronCase(), ({ text, minute, hour, dayOfMonth, month, dayOfWeek }) => {
        const fields = [minute, hour, dayOfMonth, month, dayOfWeek];
        const listed = parseSchedule(fields.map(formatValues).join(" "));
        expect(describeCron(structuredClone(listed))).toBe(describeCron(parseCron(text)));
      }),
    );
  });

  it("different times of day have different sentences", () => {
    expect(new Set(timesOfDay.map(describeCron)).size).toBe(timesOfDay.length);
  });

  it("different days and years have different sentences, across dialects", () => {
    const years = ["*", "2027", "2027-2037", "2027-2037/2", "2027-2039/2"];
    const either = combine(["0 9"], [...DATES, "L", "1,L"], MONTHS, [
      ...WEEKDAYS,
      "5L",
      "0,5L",
      "5#3",
    ]);
    const schedules = [
      ...combine(["0 9"], DATES, MONTHS, WEEKDAYS).map((text) => parseSchedule(text)),
      ...either.map((text) => parseSchedule(text, { dialect: "cron-parser" })),
      ...combine(["0 0 9"], ["*", "L", "L-1", "L-2", "LW"], MONTHS, ["?"], years).map(quartz),
    ];
    const record = meaningsBySentence();
    for (const schedule of schedules) record(describeCron(schedule), daysOf(schedule));
  });

  it("different nearest weekdays have different sentences, across dialects", () => {
    const dates = "1W 2W 15W 28W 30W 31W LW L L-1 1 15".split(" ");
    const texts = {
      cloudflare: combine(["0 9"], [...dates, "L-1W", "L-2W"], ["*", "2,4"], ["*", "FRI", "6L"]),
      spring: combine(["0 0 9"], [...dates, "1W,15", "15W,L"], ["*", "2,4"], ["*", "FRI", "1-3"]),
    };
    const record = meaningsBySentence();
    const years = { after: Date.UTC(2027, 0), through: Date.UTC(2039, 0) };
    for (const dialect of ["cloudflare", "spring"] as const) {
      for (const schedule of texts[dialect].map((text) => parseSchedule(text, { dialect }))) {
        const runs = occurrencesBetween(schedule, years, { limit: Infinity });
        record(describeCron(schedule), runs.join());
      }
    }
  });

  it("an interval or a list of times, taken literally, gives the times of the schedule", () => {
    let checked = 0;
    for (const schedule of timesOfDay) {
      const sentence = describeCron(schedule);
      if (/past|during| of /.test(sentence)) continue;
      const { hour = [], minute = [] } = schedule.expressions[0]?.cron ?? {};
      const starts = hour.flatMap((h) => minute.map((m) => h * 3600 + m * 60));
      const times = starts.flatMap((start) => schedule.seconds.map((second) => start + second));
      expect(readTimes(sentence).join(), sentence).toBe(times.join());
      checked++;
    }
    expect(checked).toBeGreaterThan(400);
  });

  it.each([
    ["seconds", 60, "*/N * * * * ?"],
    ["minutes", 60, "0 */N * * * ?"],
    ["minutes", 60, "0 */N 9-17 * * ?"],
    ["hours", 24, "0 0 */N * * ?"],
    ["days", 31, "0 0 0 */N * ?"],
  ])("a step of %s is an interval only if it divides %i: %s", (unit, size, text) => {
    for (let step = 2; step < size; step++) {
      const sentence = describeCron(quartz(text.replace("N", String(step)))).toLowerCase();
      expect(sentence.includes(`every ${step} ${unit}`), sentence).toBe(size % step === 0);
    }
  });
});

/** A function that fails when it is given one sentence with two meanings. */
function meaningsBySentence(): (sentence: string, meaning: string) => void {
  const meanings = new Map<string, string>();
  return (sentence, meaning) => {
    expect(meanings.get(sentence) ?? meaning, sentence).toBe(meaning);
    meanings.set(sentence, meaning);
  };
}

/** The years, the months, and the selected dates of a long month for each first weekday. */
function daysOf({ expressions, years }: CronSchedule): string {
  const dates = Array.from({ length: 7 }, (_, offset) => {
    const selected = expressions.flatMap(({ cron, monthlyPosition }) => {
      const days = cron.dayOfMonth.filter((date) => cron.dayOfWeek.includes((date + offset) % 7));
      return monthlyPosition === undefined ? days : [days.at(monthlyPosition)];
    });
    return [...new Set(selected)].sort();
  });
  return JSON.stringify([years, expressions[0]?.cron.month, dates]);
}

/** The seconds of the day that "At …" or "Every … from … through …" names. */
function readTimes(sentence: string): readonly number[] {
  const parts = sentence.split(" and at ");
  if (parts.length > 1) return parts.flatMap(readTimes).sort((a, b) => a - b);
  const clocks = [...sentence.matchAll(/(\d\d):(\d\d)(?::(\d\d))?/g)].map(
    ([, hour, minute, second = 0]) => Number(hour) * 3600 + Number(minute) * 60 + Number(second),
  );
  const [, count = 1, unit] = /^Every (\d+ )?(second|minute|hour)/.exec(sentence) ?? [];
  if (unit === undefined) return clocks;
  const step = Number(count) * 60 ** ["second", "minute", "hour"].indexOf(unit);
  const times: number[] = [];
  do {
    const [from = 0, through = 86_399] = clocks.splice(0, 2);
    for (let time = from; time <= through; time += step) times.push(time);
  } while (clocks.length > 0);
  return times;
}
