import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { literalStarts, vixieStarts, type Window } from "../src/crontab/starts.ts";
import { convertCrontab, dialectStarts } from "../src/crontab.ts";
import { occurrencesBetween } from "../src/index.ts";
import { type DialectName, dialectCase } from "./support/dialect-cases.ts";
import { wallClock } from "./support/stepping.ts";

const minuteOf = (time: string): number => Date.parse(time) / 60_000;
const windowOf = (from: string, through: string): Window => ({
  from: minuteOf(from),
  through: minuteOf(through),
});

/** Ends of months, a leap day, the last days of a year. */
const WINDOWS = [
  windowOf("2024-02-22T00:00Z", "2024-03-03T00:00Z"),
  windowOf("2025-12-28T00:00Z", "2026-01-17T00:00Z"),
  windowOf("2026-04-28T00:00Z", "2026-05-06T00:00Z"),
];

/** Changes of a clock ahead and back by an hour, in the early morning. */
const PLAIN_CHANGES = [
  ["Europe/Belgrade", "2026-03-29T01:00Z"],
  ["Europe/Belgrade", "2026-10-25T01:00Z"],
  ["America/New_York", "2025-03-09T07:00Z"],
  ["America/New_York", "2025-11-02T06:00Z"],
] as const;

/** Changes by half an hour, by two hours, and at midnight. */
const ODD_CHANGES = [
  ["Australia/Lord_Howe", "2025-10-04T15:30Z"],
  ["Australia/Lord_Howe", "2025-04-05T15:00Z"],
  ["Antarctica/Troll", "2025-03-30T01:00Z"],
  ["Antarctica/Troll", "2025-10-26T01:00Z"],
  ["America/Santiago", "2025-09-07T04:00Z"],
  ["America/Santiago", "2025-04-06T03:00Z"],
] as const;

/** What the expressions of the one line in `text` give together, a minute in two of them twice. */
function converted(text: string, dialect: DialectName, window: Window, timeZone: string) {
  const results = convertCrontab(text, { dialect });
  expect(results).toHaveLength(1);
  const [line] = results;
  const errors = line?.notes.filter(({ severity }) => severity === "error") ?? [];
  expect(errors.map(({ code }) => code)).toEqual(line?.expressions.length ? [] : ["crontab.never"]);
  const between = { after: (window.from - 1) * 60_000, through: window.through * 60_000 };
  return (line?.expressions ?? [])
    .flatMap((cron) =>
      occurrencesBetween(cron, between, { timeZone, ...line, limit: Number.POSITIVE_INFINITY }),
    )
    .map((at) => at / 60_000)
    .sort((a, b) => a - b);
}

describe("a converted line occurs exactly when its dialect starts it (C14)", () => {
  it.each(["vixie", "kubernetes", "quartz"] as const)(
    "%s, on every kind of day",
    async (dialect) => {
      const starts = dialect === "vixie" ? vixieStarts : literalStarts;
      await fc.assert(
        fc.property(dialectCase(dialect), fc.constantFrom(...WINDOWS), (line, window) => {
          const found = converted(line.text, dialect, window, "UTC");
          expect(found).toEqual(starts(line, window, (minute) => minute));
        }),
      );
    },
  );

  // Kubernetes itself errs where midnight is skipped or the clock changes by half an hour.
  it.each([
    ["vixie", "fixed times once", vixieStarts, [...PLAIN_CHANGES, ...ODD_CHANGES]],
    ["kubernetes", "as the clock shows", literalStarts, PLAIN_CHANGES],
  ] as const)("%s, around changes of the clock: %s", async (dialect, _, starts, changes) => {
    await fc.assert(
      fc.property(
        dialectCase(dialect, { anyDate: true }),
        fc.constantFrom(...changes),
        (line, [timeZone, at]) => {
          const window = { from: minuteOf(at) - 1500, through: minuteOf(at) + 1500 };
          const clock = (minute: number) => wallClock(minute, timeZone).local;
          const found = converted(line.text, dialect, window, timeZone);
          expect(found).toEqual(starts(line, window, clock));
        },
      ),
    );
  });
});

describe("the next starts in a dialect (C14)", () => {
  it.each([
    ["vixie", vixieStarts],
    ["kubernetes", literalStarts],
  ] as const)("%s: they are those of its main loop, minute by minute", async (dialect, starts) => {
    const change = fc.constantFrom(...PLAIN_CHANGES, ...ODD_CHANGES);
    await fc.assert(
      fc.property(dialectCase(dialect), change, fc.nat(2000), (line, [timeZone, at], before) => {
        const from = minuteOf(at) - before;
        const window = { from: from - 1440, through: from + 4000 };
        const clock = (minute: number) => wallClock(minute, timeZone).local;
        const expected = starts(line, window, clock).filter((minute) => minute >= from);
        const options = { dialect, timeZone, after: (from - 1) * 60_000, limit: 20 };
        const found = dialectStarts(line.text, options);
        const within = found.filter((instant) => instant <= window.through * 60_000);
        expect(within).toEqual(expected.slice(0, 20).map((minute) => minute * 60_000));
      }),
    );
  });
});

/** Pieces of every dialect and of none, so that most lines are nearly right. */
const pieces = fc.constantFrom(
  "*",
  "0",
  "5",
  "59",
  "7",
  "MON",
  "jan",
  "L",
  "W",
  "-",
  ",",
  "/",
  "#",
  "?",
  "~",
  "%",
  "\\",
  " ",
  " ",
  " ",
  "\t",
  "\n",
  "\r\n",
  "@daily",
  "@reboot",
  "CRON_TZ=",
  "TZ=",
  "UTC",
  '"',
  "\u00a0",
);

describe("any text at all (C14)", () => {
  it("is converted, line after line, and each note marks what it found", async () => {
    const dialects = fc.constantFrom<DialectName>("vixie", "kubernetes", "quartz");
    await fc.assert(
      fc.property(fc.array(pieces, { maxLength: 60 }), dialects, (parts, dialect) => {
        const text = parts.join("");
        const lines = convertCrontab(text, { dialect });
        expect(lines.map(({ line }) => line)).toEqual(
          [...new Set(lines.map(({ line }) => line))].sort((a, b) => a - b),
        );
        for (const { line, expressions, notes } of lines) {
          const errors = notes.filter(({ severity }) => severity === "error");
          expect(errors.length === 0 || expressions.length === 0).toBe(true);
          for (const { range, found } of notes) {
            expect(text.slice(range?.start.offset, range?.end.offset)).toBe(found);
            expect(text.slice(0, range?.start.offset).split("\n")).toHaveLength(line);
          }
        }
      }),
      { numRuns: 500 },
    );
  });
});
