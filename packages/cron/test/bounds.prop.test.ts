import { deepStrictEqual, strictEqual } from "node:assert";
import fc from "fast-check";
import { describe, it } from "vitest";
import { isCronSyntaxError, parseCron } from "../src/index.ts";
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
    ...outside(STEP_POSITIONS, 10_000, "cron.syntax"),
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

  it.each(refusedFields(bounds))("$field is $code at the part in brackets", ({ field, code }) => {
    fc.assert(
      fc.property(around(bounds, field), (marked) => {
        const [before = "", found = "", after = ""] = marked.split(/[[\]]/);
        const error = errorOf(before + found + after);
        const [diagnostic] = error.diagnostics;
        deepStrictEqual([error.field, diagnostic?.code, diagnostic?.found], [key, code, found]);
        strictEqual(diagnostic?.range?.start.offset, before.length);
        strictEqual(diagnostic?.range?.end.offset, before.length + found.length);
        if (code === "cron.range") deepStrictEqual(diagnostic?.allowed, [`${min}-${max}`]);
      }),
    );
  });

  it("every value and every step is read as itself, wherever it stands", () => {
    const written = (values: readonly number[]) => values.join(",");
    fc.assert(
      fc.property(around(bounds, "N"), fc.constantFrom(...all), (expression, other) => {
        const read = (field: string) => written(parseCron(expression.replace("N", field))[key]);
        for (const value of all) {
          const pair = all.filter((each) => each === value || each === other);
          strictEqual(read(`${value}`), `${value}`);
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
    );
  });
});
