import { deepStrictEqual, strictEqual } from "node:assert";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  CRON_DIALECTS,
  isCronSyntaxError,
  nextOccurrence,
  parseCron,
  parseSchedule,
  safeParseSchedule,
} from "../src/index.ts";
import { cronText } from "../src/testing.ts";

/** The fields in the order of an expression, each with its smallest and its greatest value. */
const FIELDS = [
  { key: "minute", min: 0, max: 59 },
  { key: "hour", min: 0, max: 23 },
  { key: "dayOfMonth", min: 1, max: 31 },
  { key: "month", min: 1, max: 12 },
  { key: "dayOfWeek", min: 0, max: 6 },
] as const;

type Field = (typeof FIELDS)[number];

/** Every position of a value and of a step, written N; V is any value that the field allows. */
const VALUE_POSITIONS = ["[N]", "V,[N],V", "[N]-V", "V-[N]", "V,[N]-V/2", "V-[N]/2,V"];
const STEP_POSITIONS = ["*/[N]", "V-V/[N]", "V,*/[N],V"];

/**
 * A field with one number just outside its bounds, and the code of its refusal, which is to point
 * at the part in brackets. A step is 1 to 9999. There is no number below 0: what stands there has a
 * sign, and so the whole item is refused.
 */
function refusedFields({ min, max }: Field): readonly { field: string; code: string }[] {
  const wholeItem = (position: string) =>
    position.replace(/[[\]]/g, "").replace(/[^,]*N[^,]*/, "[$&]");
  const outside = (positions: readonly string[], number: number, code: string) =>
    positions.map((position) => ({ field: position.replace("N", `${number}`), code }));
  return [
    ...outside(VALUE_POSITIONS, max + 1, "cron.range"),
    ...(min > 0
      ? outside(VALUE_POSITIONS, min - 1, "cron.range")
      : outside(VALUE_POSITIONS.map(wholeItem), -1, "cron.syntax")),
    ...outside(STEP_POSITIONS, 0, "cron.step"),
    ...outside([...VALUE_POSITIONS, ...STEP_POSITIONS], 10_000, "cron.syntax"),
    { field: `V,[${max}-${max - 1}]`, code: "cron.range-order" },
    { field: "V,[V-V/]", code: "cron.syntax" },
    { field: "V,[V-]", code: "cron.syntax" },
    { field: "[V/2],V", code: "cron.step-on-value" },
  ];
}

const expressions = cronText();

/** Expressions that have this field, with one value for its V, among any four others. */
function around({ key, min, max }: Field, field: string): fc.Arbitrary<string> {
  const index = FIELDS.findIndex((other) => other.key === key);
  return fc.tuple(expressions, fc.integer({ min, max })).map(([text, value]) =>
    text
      .split(" ")
      .with(index, field.replaceAll("V", `${value}`))
      .join(" "),
  );
}

function errorOf(text: string) {
  try {
    parseCron(text);
  } catch (error) {
    if (isCronSyntaxError(error)) return error;
  }
  throw new Error(`accepted: ${text}`);
}

describe.each(FIELDS)("$key from $min to $max (C1, C2)", (bounds) => {
  const { key, min, max } = bounds;
  const all = Array.from({ length: max - min + 1 }, (_, index) => min + index);
  const steps = [...Array.from({ length: max }, (_, index) => index + 1), 9999];

  it.each(refusedFields(bounds))(
    "$field is $code at the part in brackets",
    async ({ field, code }) => {
      await fc.assert(
        fc.property(around(bounds, field), (marked) => {
          const [before = "", found = "", after = ""] = marked.split(/[[\]]/);
          const error = errorOf(before + found + after);
          const [diagnostic] = error.diagnostics;
          deepStrictEqual([error.field, diagnostic?.code, diagnostic?.found], [key, code, found]);
          strictEqual(diagnostic?.range?.start.offset, before.length);
          strictEqual(diagnostic?.range?.end.offset, before.length + found.length);
          if (code === "cron.range") deepStrictEqual(diagnostic?.allowed, [`${min}-${max}`]);
        }),
        // The row fixes the error, and a case varies only its surroundings.
        { numRuns: 10 },
      );
    },
  );

  it("every value and every step is read as itself, wherever it stands", async () => {
    const written = (values: readonly number[]) => values.join(",");
    await fc.assert(
      fc.property(around(bounds, "N"), fc.constantFrom(...all), (expression, other) => {
        const read = (field: string) => written(parseCron(expression.replace("N", field))[key]);
        for (const value of all) {
          const pair = all.filter((each) => each === value || each === other);
          const padded = `${value}`.padStart(4, "0");
          strictEqual(read(`${value}`), `${value}`);
          strictEqual(read(`${padded}-${padded}`), `${value}`);
          strictEqual(read(`${other},${value},${other}`), written(pair));
          strictEqual(read(`${value}-${max}`), written(all.filter((each) => each >= value)));
          strictEqual(read(`${min}-${value}`), written(all.filter((each) => each <= value)));
        }
        for (const step of steps) {
          const reached = written(all.filter((each) => (each - min) % step === 0));
          strictEqual(read(`*/${step}`), reached);
          strictEqual(read(`${min}-${max}/${step}`), reached);
        }
      }),
      { numRuns: 10 },
    );
  });
});

describe.each(CRON_DIALECTS)("the bounds of the fields of %s", (dialect) => {
  const hasYear = dialect === "quartz" || dialect === "eventbridge";
  const sunday = hasYear || dialect === "cloudflare" ? 1 : 0;
  const field = (name: string, min: number, max: number, read: (at: Date) => number) => [
    { name, min, max, read },
  ];
  const hasSecond = ["quartz", "cron-parser", "spring"].includes(dialect);
  const fields = [
    ...(hasSecond ? field("second", 0, 59, (at) => at.getUTCSeconds()) : []),
    ...field("minute", 0, 59, (at) => at.getUTCMinutes()),
    ...field("hour", 0, 23, (at) => at.getUTCHours()),
    ...field("day of month", 1, 31, (at) => at.getUTCDate()),
    ...field("month", 1, 12, (at) => at.getUTCMonth() + 1),
    ...field("weekday", sunday, dialect === "kubernetes" ? 6 : 7, (at) => at.getUTCDay()),
    ...(hasYear ? field("year", 1970, 2199, (at) => at.getUTCFullYear()) : []),
  ];

  it.each(fields)("$name is $min to $max, wherever it stands", async ({ name, min, max, read }) => {
    const unused = hasYear && (name === "weekday" ? "day of month" : "weekday");
    const others = (other: string) => (other === unused ? "?" : "*");
    const edges = [Math.max(min - 1, 0), min, max, max + 1];
    const values = fc.oneof(fc.constantFrom(...edges), fc.integer({ min, max }));
    const property = fc.property(values, fc.constantFrom("N", "N,N", "N-N/2"), (value, form) => {
      // Spring reads a range from 7 as one from 0.
      fc.pre(!(dialect === "spring" && name === "weekday" && value === 7 && form === "N-N/2"));
      const item = form.replaceAll("N", `${value}`);
      const text = fields.map((one) => (one.name === name ? item : others(one.name))).join(" ");
      const result = safeParseSchedule(text, { dialect });
      expect(result.ok).toBe(value >= min && value <= max);
      if (result.ok) {
        const expected = name === "weekday" ? (value - sunday) % 7 : value;
        expect(read(nextOccurrence(result.value, new Date(0)) as Date)).toBe(expected);
      } else {
        expect(result.diagnostics).toMatchObject([{ allowed: [`${min}-${max}`] }]);
      }
    });
    await fc.assert(property, {
      numRuns: 25,
      examples: edges.map((edge): [number, "N"] => [edge, "N"]),
    });
  });
});

it("a dialect's range or step stays within the bounds, also if it wraps around", async () => {
  const steps = fc.constantFrom(1, 2, 5);
  const months = fc.integer({ min: 1, max: 12 });
  await fc.assert(
    fc.property(months, months, steps, (first, last, step) => {
      const read = (item: string) =>
        parseSchedule(`0 0 0 1 ${item} ?`, { dialect: "quartz" }).expressions[0]?.cron.month;
      const all = Array.from({ length: 12 }, (_, index) => index + 1);
      const distance = (from: number, month: number) => (month - from + 12) % 12;
      const reached = (from: number, to: number) =>
        all.filter(
          (month) =>
            distance(from, month) <= distance(from, to) && distance(from, month) % step === 0,
        );
      deepStrictEqual(read(`${first}-${last}/${step}`), reached(first, last));
      deepStrictEqual(read(`${first}/${step}`), reached(first, 12));
      deepStrictEqual(read(`*/${step}`), reached(1, 12));
    }),
  );
});

it("names stand for values within the bounds, and Spring's week runs from 1 to 7", async () => {
  const months = "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC".split(" ");
  const weekdays = "MON TUE WED THU FRI SAT SUN".split(" ");
  await fc.assert(
    fc.property(fc.nat(11), fc.integer({ min: 1, max: 6 }), (month, day) => {
      const read = (weekday: string) =>
        parseSchedule(`0 0 0 * ${months[month]} ${weekday}`, { dialect: "spring" }).expressions[0]
          ?.cron;
      const week = [0, 1, 2, 3, 4, 5, 6];
      deepStrictEqual(read("*")?.month, [month + 1]);
      deepStrictEqual(read(`7-${day}`)?.dayOfWeek, week.slice(0, day + 1));
      deepStrictEqual(read(`${weekdays[day - 1]}-SUN`)?.dayOfWeek, [0, ...week.slice(day)]);
      const stepped = week.filter((value) => ((value || 7) - 1) % day === 0);
      deepStrictEqual(read(`*/${day}`)?.dayOfWeek, stepped);
    }),
    { numRuns: 30 },
  );
});
