import { CronExpressionParser } from "cron-parser";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  describeCron,
  formatCron,
  isSatisfiable,
  matchesCron,
  nextOccurrence,
  occurrences,
  occurrencesBetween,
  parseCron,
  parseSchedule,
  previousOccurrence,
  timetable,
} from "../src/index.ts";
import { cronText } from "../src/testing.ts";
import { scheduleText } from "./support/schedule-texts.ts";

const through = Date.UTC(2080, 0);
const schedules = scheduleText.map(({ text, dialect }) => parseSchedule(text, { dialect }));
/** Near clock changes and the ends of years. */
const instant = fc
  .tuple(
    fc.constantFrom("2027-03-28", "2027-10-31", "2027-01-01", "2028-01-01"),
    fc.integer({ min: -9e7, max: 9e6 }),
  )
  .map(([date, ms]) => Date.parse(date) + ms);
const zoned = fc.record({
  timeZone: fc.constantFrom("UTC", "Europe/Berlin", "Pacific/Kiritimati", "America/Nuuk"),
  dst: fc.constantFrom(undefined, "Literal" as const, "Once" as const),
});

describe("a parsed schedule of any dialect", () => {
  it("has the same occurrences in every function, and none between them", async () => {
    await fc.assert(
      fc.property(schedules, instant, zoned, (schedule, after, options) => {
        const all = occurrencesBetween(schedule, { after, through }, { ...options, limit: 6 });
        expect([...occurrences(schedule, { after, through }, { ...options, limit: 6 })]).toEqual(
          all,
        );
        for (const [index, at] of all.entries()) {
          const before = all[index - 1] ?? after;
          expect(at).toBeGreaterThan(before);
          expect(nextOccurrence(schedule, before, options)).toBe(at);
          expect(nextOccurrence(schedule, at - 1, options)).toBe(at);
          expect(previousOccurrence(schedule, at + 1, options)).toBe(at);
          expect(previousOccurrence(schedule, at, options) ?? before).toBeLessThanOrEqual(before);
          expect(matchesCron(schedule, at + 999, options)).toBe(true);
          expect(matchesCron(schedule, at + 1000, options)).toBe(!schedule.hasSeconds);
          const until = (end: number) =>
            occurrencesBetween(schedule, { after: before, through: end }, options);
          expect([until(at - 1), until(at)]).toEqual([[], [at]]);
        }
        if (!isSatisfiable(schedule)) return;
        const timing = { schedule: schedule.source, dialect: schedule.dialect, ...options };
        expect(timetable(timing).between(after, through, 6)).toEqual(all);
      }),
    );
  });

  it("is found exactly if it lies within the horizon", async () => {
    await fc.assert(
      fc.property(schedules, instant, zoned, (schedule, from, options) => {
        for (const search of [nextOccurrence, previousOccurrence]) {
          const at = search(schedule, from, options);
          if (at === undefined) continue;
          const horizonMinutes = Math.ceil(Math.abs(at - from) / 60_000);
          expect(search(schedule, from, { ...options, horizonMinutes })).toBe(at);
          const shorter = { ...options, horizonMinutes: horizonMinutes - 1 };
          expect(search(schedule, from, shorter)).toBeUndefined();
        }
      }),
    );
  });

  it("is found at the very edge of the horizon, and not a millisecond beyond", async () => {
    const all = fc.oneof(
      schedules,
      cronText().map((text) => parseCron(text)),
    );
    await fc.assert(
      fc.property(all, instant, zoned, (cron, near, options) => {
        const [first, second] = occurrences(cron, { after: near, through }, options);
        fc.pre(first !== undefined && second !== undefined && second - first > 60_000);
        const horizonMinutes = Math.ceil((second - first) / 60_000) - 1;
        const limited = { ...options, horizonMinutes };
        const [from, before] = [second - horizonMinutes * 60_000, first + horizonMinutes * 60_000];
        expect(nextOccurrence(cron, from, limited)).toBe(second);
        expect(nextOccurrence(cron, from - 1, limited)).toBeUndefined();
        expect(previousOccurrence(cron, before, limited)).toBe(first);
        expect(previousOccurrence(cron, before + 1, limited)).toBeUndefined();
      }),
    );
  });

  it("is satisfiable exactly if it occurs", async () => {
    await fc.assert(
      fc.property(schedules, (schedule) => {
        expect(isSatisfiable(schedule)).toBe(nextOccurrence(schedule, 0) !== undefined);
      }),
    );
  });

  it("keeps its meaning through JSON and through formatCron", async () => {
    await fc.assert(
      fc.property(schedules, instant, zoned, (schedule, after, options) => {
        const formatted = parseSchedule(formatCron(schedule), { dialect: schedule.dialect });
        const meaning = (one: typeof schedule) => [
          occurrencesBetween(one, { after, through }, { ...options, limit: 5 }),
          describeCron(one),
          formatCron(one),
        ];
        expect(meaning(JSON.parse(JSON.stringify(schedule)))).toEqual(meaning(schedule));
        expect(meaning(formatted)).toEqual(meaning(schedule));
      }),
    );
  });

  it("is read like parseCron's expression if it has no dialect", async () => {
    await fc.assert(
      fc.property(cronText(), instant, zoned, (text, after, options) => {
        const [schedule, cron] = [parseSchedule(text), parseCron(text)].map((one) => [
          nextOccurrence(one, after, options),
          describeCron(one),
          formatCron(one),
          isSatisfiable(one),
        ]);
        expect(schedule).toEqual(cron);
      }),
    );
  });
});

it("H has the values that cron-parser 5 gives it for the same seed", async () => {
  const field = fc.constantFrom("H", "H", "H/4", "H(1-5)", "H(2-6)/3", "H(2-3)/5", "H(1-99)", "*");
  const texts = fc
    .array(field, { minLength: 5, maxLength: 6 })
    // Only cron-parser narrows the day of month `H` to the length of the selected months.
    .filter((all) => all.at(-3) !== "H" || all.at(-2) === "*")
    .map((all) => all.join(" "));
  const seeds = fc.string({ minLength: 1, unit: "grapheme" });
  await fc.assert(
    fc.property(texts, seeds, instant, (text, seed, after) => {
      const schedule = parseSchedule(text, { dialect: "cron-parser", seed });
      fc.pre(isSatisfiable(schedule));
      const options = { hashSeed: seed, currentDate: after, tz: "UTC" };
      const real = CronExpressionParser.parse(text, options).take(4);
      const stored = parseSchedule(formatCron(schedule), { dialect: "cron-parser" });
      for (const one of [schedule, stored]) {
        const found = occurrencesBetween(one, { after, through }, { limit: 4 });
        expect(found).toEqual(real.map((at) => at.getTime()));
      }
    }),
  );
});
