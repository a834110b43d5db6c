import { deepStrictEqual, strictEqual, throws } from "node:assert";
import * as fc from "fast-check";
import { describe, it } from "vitest";
import {
  isSatisfiable,
  matchesCron,
  nextOccurrence,
  occurrences,
  occurrencesBetween,
  parseCron,
  parseSchedule,
  previousOccurrence,
} from "../src/index.ts";
import { type ClockChangeCase, clockChangeCase } from "./support/clock-changes.ts";

const MINUTE = 60_000;
const DAY = 1440 * MINUTE;
const LAST_INSTANT = 8.64e15;
const SEARCHES = [
  { search: nextOccurrence, direction: 1 },
  { search: previousOccurrence, direction: -1 },
];

const startOfYear = (year: number): number => new Date(0).setUTCFullYear(year);

describe("the bound of a search (C5, C10)", () => {
  const leapDay = fc.record({
    year: fc.integer({ min: 0, max: 24 }).map((nth) => 2000 + 4 * nth),
    hour: fc.nat(23),
    minute: fc.nat(59),
  });

  it("is 366 days by default, to the millisecond, and absent with a dialect", async () => {
    await fc.assert(
      fc.property(leapDay, ({ year, hour, minute }) => {
        const text = `${minute} ${hour} 29 2 *`;
        const [cron, withDialect] = [parseCron(text), parseSchedule(text, { dialect: "vixie" })];
        const at = Date.UTC(year, 1, 29, hour, minute);
        for (const { search, direction } of SEARCHES) {
          const edge = at - direction * 366 * DAY;
          const beyond = edge - direction;
          strictEqual(search(cron, edge), at);
          deepStrictEqual(search(cron, new Date(edge)), new Date(at));
          strictEqual(search(cron, beyond), undefined);
          strictEqual(search(cron, beyond, { horizonMinutes: Infinity }), at);
          strictEqual(search(withDialect, beyond), at);
        }
      }),
    );
  });

  it("reaches a dialect's only year from centuries away, and nothing after that year", async () => {
    const years = fc.integer({ min: 1970, max: 2199 });
    const timeZone = fc.constantFrom("Etc/GMT-14", "Etc/GMT+12");
    const law = fc.property(
      years,
      fc.integer({ min: 1, max: 1969 }),
      timeZone,
      (year, from, zone) => {
        const schedule = parseSchedule(`0 0 0 1 1 ? ${year}`, { dialect: "quartz" });
        const at = Date.UTC(year, 0, 1, zone === "Etc/GMT-14" ? -14 : 12);
        const [after, options] = [startOfYear(from), { timeZone: zone }];
        strictEqual(nextOccurrence(schedule, after, options), at);
        strictEqual(previousOccurrence(schedule, startOfYear(year + 390), options), at);
        deepStrictEqual([...occurrences(schedule, { after }, options)], [at]);
        for (const { search } of SEARCHES) strictEqual(search(schedule, at, options), undefined);
      },
    );
    await fc.assert(law, { numRuns: 20 });
  });

  it("is the range of a Date at most", async () => {
    const everyMinute = parseCron("* * * * *");
    const everySecond = parseSchedule("* * * * * *", { dialect: "spring" });
    await fc.assert(
      fc.property(fc.constantFrom(everyMinute, everySecond), fc.nat(999), (cron, gap) => {
        for (const { search, direction } of SEARCHES) {
          const end = direction * LAST_INSTANT;
          strictEqual(search(cron, end - direction * (gap + 1)), end);
          strictEqual(search(cron, end), undefined);
        }
        deepStrictEqual([...occurrences(cron, { after: LAST_INSTANT - gap - 1 })], [LAST_INSTANT]);
      }),
    );
  });

  it("is refused unless it is a whole number from 0, or Infinity", async () => {
    const cron = parseCron("* * * * *");
    const invalid = fc.oneof(
      fc.integer({ max: -1 }),
      fc.nat().map((whole) => whole + 0.5),
      fc.constantFrom(-1, Number.NaN, -Infinity),
    );
    await fc.assert(
      fc.property(invalid, (horizonMinutes) => {
        for (const { search } of SEARCHES) {
          throws(() => search(cron, 0, { horizonMinutes }), RangeError);
          strictEqual(search(cron, 0, { horizonMinutes: 0 }), undefined);
        }
      }),
    );
  });
});

describe("the bound of a list (C6, C10)", () => {
  const cron = parseCron("* * * * *");

  it("is a positive limit; any other limit is 100 for a list and 0 for an iterator", async () => {
    const limits = fc.oneof(fc.constantFrom(undefined, -1, 0, 1, Infinity), fc.nat(130));
    await fc.assert(
      fc.property(limits, fc.integer({ min: 95, max: 130 }), (limit, minutes) => {
        const all = Array.from({ length: minutes }, (_, index) => new Date((index + 1) * MINUTE));
        const window = { after: new Date(0), through: new Date(minutes * MINUTE) };
        const options = limit === undefined ? undefined : { limit };
        const count = limit !== undefined && limit > 0 ? limit : undefined;
        const listed = limit === undefined ? all : all.slice(0, count ?? 100);
        deepStrictEqual(occurrencesBetween(cron, window, options), listed);
        deepStrictEqual(
          [...occurrences(cron, window, options)],
          all.slice(0, limit && Math.max(limit, 0)),
        );
      }),
    );
  });

  it("is never ignored: a misplaced option or a value of the wrong type is refused", async () => {
    const option = fc.constantFrom<object>({ limit: 5 }, { dst: "Once" }, { timeZone: "UTC" });
    const invalidLimit = fc.constantFrom<unknown>(Number.NaN, "5");
    await fc.assert(
      fc.property(fc.nat(), option, invalidLimit, (after, options, limit) => {
        const window = { after, through: after + MINUTE };
        for (const list of [occurrencesBetween, occurrences]) {
          const call = (...args: unknown[]) => Reflect.apply(list, undefined, [cron, ...args]);
          strictEqual([...call({ ...window, ...options }, options)].length, 1);
          throws(() => call({ ...window, ...options }), /belongs in the options/);
          for (const misnamed of [{ tz: "UTC" }, { zone: "Europe/Paris" }]) {
            throws(() => call({ ...window, ...misnamed }), /(tz|timeZone) belongs in the options/);
            strictEqual([...call({ ...window, ...misnamed }, { timeZone: "UTC" })].length, 1);
          }
          throws(() => call(window, { limit }), /limit must be a number/);
          throws(() => call(window, { dst: "once" }), RangeError);
          for (const noWindow of [after, null, {}]) throws(() => call(noWindow), /window must be/);
        }
      }),
      { numRuns: 20 },
    );
  });
});

describe("a search through the calendar (C3, C12)", () => {
  const some = (values: fc.Arbitrary<number>) =>
    fc.uniqueArray(values, { minLength: 1, maxLength: 2 });
  const dates = fc.record({
    days: fc.option(
      some(fc.oneof(fc.constantFrom(1, 28, 29, 30, 31), fc.integer({ min: 1, max: 31 }))),
    ),
    months: fc.option(some(fc.oneof(fc.constant(2), fc.integer({ min: 1, max: 12 })))),
    weekdays: fc.option(some(fc.nat(6)), { freq: 2 }),
  });
  /** The leap rules differ at the turns of centuries, and the arithmetic before 1970 and year 0. */
  const years = fc.oneof(
    fc.constantFrom(-400, -1, 0, 1900, 1969, 2000, 2096, 2100, 2400),
    fc.integer({ min: -3000, max: 12_000 }),
  );
  const days = fc.oneof(fc.constantFrom(0, 30, 31, 58, 59, 60, 364), fc.nat(365));

  it("finds the nearest date that matches, as stepping through the days does", async () => {
    const law = fc.property(dates, years, days, (fields, year, day) => {
      const written = [fields.days, fields.months, fields.weekdays].map((one) => one ?? "*");
      const cron = parseCron(`0 0 ${written.join(" ")}`);
      const matches = (date: Date): boolean =>
        (fields.days?.includes(date.getUTCDate()) ?? true) &&
        (fields.months?.includes(date.getUTCMonth() + 1) ?? true) &&
        (fields.weekdays?.includes(date.getUTCDay()) ?? true);
      const from = startOfYear(year) + day * DAY;
      strictEqual(matchesCron(cron, from), matches(new Date(from)));
      for (const { search, direction } of SEARCHES) {
        let expected: number | undefined;
        // 29 February falls on each weekday within 40 years.
        for (let step = 1; step <= 41 * 366 && expected === undefined; step++) {
          const at = from + direction * step * DAY;
          if (matches(new Date(at))) expected = at;
        }
        strictEqual(isSatisfiable(cron), expected !== undefined);
        strictEqual(search(cron, from, { horizonMinutes: Infinity }), expected);
        const listed = [...occurrences(cron, { after: from }, { limit: 1 })];
        if (direction > 0) deepStrictEqual(listed, expected === undefined ? [] : [expected]);
      }
    });
    await fc.assert(law, { numRuns: 300 });
  });

  it("finds a dialect's date in exactly those of its years that have it", async () => {
    const written = fc.option(fc.subarray([2027, 2028, 2030, 2100], { minLength: 1 }));
    const dayOfMonth = fc.constantFrom(1, 29, 30, 31);
    const monthLists = fc.subarray([2, 4, 12], { minLength: 1, maxLength: 2 });
    const law = fc.property(written, dayOfMonth, monthLists, (years, day, months) => {
      const schedule = parseSchedule(`59 59 23 ${day} ${months} ? ${years ?? "*"}`, {
        dialect: "quartz",
      });
      const expected = (years ?? [2027, 2028])
        .flatMap((year) => months.map((month) => Date.UTC(year, month - 1, day, 23, 59, 59)))
        .filter((at) => new Date(at).getUTCDate() === day);
      const [after, through] = [startOfYear(2027), startOfYear(years ? 2200 : 2029)];
      strictEqual(isSatisfiable(schedule), expected.length > 0);
      deepStrictEqual(occurrencesBetween(schedule, { after, through }), expected);
      strictEqual(previousOccurrence(schedule, through), expected.at(-1));
    });
    await fc.assert(law, { numRuns: 50 });
  });
});

describe("a search across generated clock changes (C8 to C11)", () => {
  const check = (law: (example: ClockChangeCase) => void) =>
    fc.assert(fc.property(clockChangeCase, law), { numRuns: 200 });

  it("lists exactly the occurrences of the definition", async () => {
    await check(({ cron, options, window, expected, probes, unitMs }) => {
      const unlimited = { ...options, limit: Infinity };
      deepStrictEqual(occurrencesBetween(cron, window, unlimited), expected);
      deepStrictEqual([...occurrences(cron, window, options)], expected);
      for (const at of probes) {
        const isOccurrence = expected.includes(Math.floor(at / unitMs) * unitMs);
        strictEqual(matchesCron(cron, at, options), isOccurrence);
      }
    });
  });

  it.each(SEARCHES)(
    "$search.name finds the nearest one exactly if the horizon reaches it",
    async ({ search, direction }) => {
      await check(({ cron, options, window, expected, probes }) => {
        const ordered = direction > 0 ? expected : expected.toReversed();
        const end = direction > 0 ? window.through : window.after + 1;
        for (const from of probes) {
          const within = (horizonMinutes: number) =>
            search(cron, from, { ...options, horizonMinutes });
          const nearest = ordered.find((at) => (at - from) * direction > 0);
          strictEqual(within(Math.floor(Math.abs(end - from) / MINUTE)), nearest);
          if (nearest === undefined) continue;
          const distance = Math.ceil(Math.abs(nearest - from) / MINUTE);
          strictEqual(within(distance), nearest);
          strictEqual(within(distance - 1), undefined);
        }
      });
    },
  );
});
