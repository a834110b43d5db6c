import { describe, expect, it } from "vitest";
import {
  type CronExpression,
  localTime,
  matchesCron,
  nextOccurrence,
  occurrences,
  occurrencesBetween,
  parseCron,
  parseSchedule,
  previousOccurrence,
  timetable,
} from "../src/index.ts";

describe("copies and mistakes", () => {
  it("a copy works in an expression's place, and only its source is trusted", () => {
    const cron = parseCron("0 9 * * 1-5");
    const at = Date.UTC(2026, 9, 13);
    const want = nextOccurrence(cron, at);
    for (const copy of [
      { ...cron },
      structuredClone(cron),
      JSON.parse(JSON.stringify(cron)) as CronExpression,
    ]) {
      expect(nextOccurrence(copy, at)).toBe(want);
      expect(nextOccurrence(Object.freeze(copy), at)).toBe(want);
    }
    const changed = { ...cron, hour: [3], source: "30 8 * * *" };
    expect(nextOccurrence(changed, at)).toBe(Date.UTC(2026, 9, 13, 8, 30));
    changed.source = "45 7 * * *";
    expect(nextOccurrence(changed, at)).toBe(Date.UTC(2026, 9, 13, 7, 45));
    changed.source = "no cron";
    expect(() => nextOccurrence(changed, at)).toThrow(SyntaxError);
  });

  it("what is no expression is a TypeError", () => {
    for (const value of ["0 9 * * *", undefined, null, {}, { source: 5 }, 7]) {
      expect(() => nextOccurrence(value as never, 0)).toThrow(TypeError);
    }
  });

  it("an invalid instant is a RangeError, what is no instant a TypeError, each naming it", () => {
    const cron = parseCron("* * * * *");
    for (const value of [NaN, Infinity, -Infinity, 8.64e15 + 1, new Date(NaN)]) {
      expect(() => nextOccurrence(cron, value)).toThrow(
        new RangeError("after is not a valid instant"),
      );
      expect(() => matchesCron(cron, value)).toThrow(new RangeError("at is not a valid instant"));
      expect(() => previousOccurrence(cron, value)).toThrow("before is not a valid instant");
      expect(() => occurrencesBetween(cron, { after: 0, through: value as number })).toThrow(
        "through is not a valid instant",
      );
    }
    for (const value of [
      "2026-10-13",
      undefined,
      null,
      {},
      5n,
      "0",
      new Temporal.PlainDate(2027, 1, 1),
    ]) {
      expect(() => nextOccurrence(cron, value as never)).toThrow(
        new TypeError("after must be a Date, milliseconds, an Instant or a ZonedDateTime"),
      );
    }
  });

  it("options out of their range are RangeErrors", () => {
    const cron = parseCron("0 9 * * *");
    for (const horizonMinutes of [-1, 1.5, NaN, -Infinity]) {
      expect(() => nextOccurrence(cron, 0, { horizonMinutes })).toThrow(RangeError);
      expect(() => previousOccurrence(cron, 0, { horizonMinutes })).toThrow(RangeError);
    }
    expect(() => nextOccurrence(cron, 0, { dst: "once" as never })).toThrow(RangeError);
    expect(
      nextOccurrence(cron, 0, {
        timeZone: undefined,
        dst: undefined,
        zones: undefined,
        horizonMinutes: undefined,
      }),
    ).toBe(Date.UTC(1970, 0, 1, 9));
  });
});

describe("another spelling of timeZone (C7)", () => {
  const cron = parseCron("0 9 * * *");
  const belgrade = "Europe/Belgrade";

  it.each([
    ["timezone", { timezone: belgrade }],
    ["tz", { tz: belgrade }],
    ["timezone", { timezone: belgrade, timeZone: "UTC" }],
  ])("%s is refused by every function that reads it, never read as UTC", (slip, options) => {
    const wrong = options as never;
    const calls = [
      () => matchesCron(cron, 0, wrong),
      () => nextOccurrence(cron, 0, wrong),
      () => previousOccurrence(cron, 0, wrong),
      () => occurrencesBetween(cron, { after: 0, through: 1 }, wrong),
      () => occurrences(cron, { after: 0 }, wrong),
      () => localTime(0, wrong),
    ];
    for (const call of calls) {
      expect(call).toThrow(new TypeError(`write timeZone, not ${slip}, in the options`));
    }
  });
});

describe.each(["zone", "TZ", "zoneId", "time_zone"])("a time zone under the name %s", (name) => {
  const cron = parseCron("0 9 * * *");
  const window = { after: 0, through: 86_400_000 };
  const calls = (fields: object) => [
    () => nextOccurrence(cron, 0, fields),
    () => occurrencesBetween(cron, window, fields)[0],
    () => occurrencesBetween(cron, { ...window, ...fields })[0],
    () => timetable({ schedule: cron.source, ...fields }).first(0),
    () => timetable({ schedule: cron.source }, fields).first(0),
  ];

  it.each(["Asia/Tokyo", "america/argentina/buenos_aires", "Japan", "cet", "UTC+2", "Asia/Tokio"])(
    "is refused instead of reading %s as UTC",
    (zone) => {
      for (const call of calls({ [name]: zone })) expect(call).toThrow(/timezone/i);
    },
  );

  it.each(["eu-west-1a", "eu/west", "DMZ", "Etc/UTC", "GMT", 3, undefined])(
    "can be %s",
    (value) => {
      for (const call of calls({ [name]: value, id: 7 })) expect(call()).toBe(9 * 3_600_000);
    },
  );

  it("is only another field beside timeZone", () => {
    const options = { [name]: "Europe/Berlin", timeZone: "Asia/Tokyo" };
    expect(nextOccurrence(cron, -1, options)).toBe(0);
  });
});

it.each([
  ["0 9 * * 1, 3", "without a space"],
  ["'0 9 * * *'", "remove the quotes"],
])("the help for %s does not lead to another schedule", (text, help) => {
  expect(() => parseSchedule(text, { dialect: "cron-parser" })).toThrow(help);
});
