import * as fc from "fast-check";

export type DialectName = "vixie" | "kubernetes" | "quartz";

/** A field of another dialect and what it means there, worked out while it is written. */
export interface DialectField {
  readonly text: string;
  /** Sunday is 0. */
  readonly values: readonly number[];
  /** Whether the dialect's own code marks the field as a star. */
  readonly star: boolean;
}

/** A schedule in the dialect's own writing. */
export interface DialectCase {
  readonly text: string;
  readonly minute: DialectField;
  readonly hour: DialectField;
  readonly dayOfMonth: DialectField;
  readonly month: DialectField;
  readonly dayOfWeek: DialectField;
}

const MONTHS = "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC".split(" ");
const WEEKDAYS = "SUN MON TUE WED THU FRI SAT".split(" ");

/** Bounds of a field, and the names of its values from the first on. */
interface Shape {
  readonly min: number;
  readonly max: number;
  readonly names?: readonly string[];
}

const MINUTE: Shape = { min: 0, max: 59 };
const HOUR: Shape = { min: 0, max: 23 };
const DAY: Shape = { min: 1, max: 31 };
const MONTH: Shape = { min: 1, max: 12, names: MONTHS };
/** Vixie cron has a Sunday at both ends, Quartz counts from 1. */
const WEEKDAY: Readonly<Record<DialectName, Shape>> = {
  vixie: { min: 0, max: 7, names: WEEKDAYS },
  kubernetes: { min: 0, max: 6, names: WEEKDAYS },
  quartz: { min: 1, max: 7, names: WEEKDAYS },
};

/** Schedules of a dialect; with `anyDate` the date fields are stars, so that every day counts. */
export function dialectCase(
  dialect: DialectName,
  { anyDate = false } = {},
): fc.Arbitrary<DialectCase> {
  const field = (shape: Shape) => fieldCase(dialect, shape);
  const all = (shape: Shape) => {
    const values = circle(shape, shape.min, shape.max);
    const days = shape.names === WEEKDAYS ? [0, 1, 2, 3, 4, 5, 6] : values;
    return fc.constant({ text: "*", values: days, star: true });
  };
  const date = (shape: Shape) => (anyDate ? all(shape) : fc.oneof(all(shape), field(shape)));
  const [day, month, weekday] = [date(DAY), date(MONTH), date(WEEKDAY[dialect])];
  const days = dialect === "quartz" ? quartzDays(day, weekday) : fc.tuple(day, weekday);
  return fc
    .tuple(field(MINUTE), field(HOUR), days, month)
    .map(([minute, hour, [dayOfMonth, dayOfWeek], inMonth]) => {
      const fields = [minute, hour, dayOfMonth, inMonth, dayOfWeek].map(({ text }) => text);
      const text = (dialect === "quartz" ? ["0", ...fields] : fields).join(" ");
      return { text, minute, hour, dayOfMonth, month: inMonth, dayOfWeek };
    });
}

/** One of the two day fields is `?`; or the weekday is counted in the month. */
function quartzDays(day: fc.Arbitrary<DialectField>, weekday: fc.Arbitrary<DialectField>) {
  const noDay = { text: "?", star: true, values: circle(DAY, 1, 31) };
  const noWeekday = { text: "?", star: true, values: [0, 1, 2, 3, 4, 5, 6] };
  const counted = fc
    .tuple(fc.integer({ min: 0, max: 6 }), fc.integer({ min: 1, max: 5 }), fc.boolean())
    .map(([value, count, named]): [DialectField, DialectField] => [
      { ...noDay, values: noDay.values.filter((date) => Math.ceil(date / 7) === count) },
      {
        text: `${named ? WEEKDAYS[value] : value + 1}#${count}`,
        values: [value],
        star: false,
      },
    ]);
  return fc.oneof(
    day.map((field): [DialectField, DialectField] => [field, noWeekday]),
    weekday.map((field): [DialectField, DialectField] => [noDay, field]),
    counted,
  );
}

function fieldCase(dialect: DialectName, shape: Shape): fc.Arbitrary<DialectField> {
  return fc.array(itemCase(dialect, shape), { minLength: 1, maxLength: 3 }).map((items) => ({
    text: items.map(({ text }) => text).join(","),
    values: [...new Set(items.flatMap(({ values }) => values))],
    // Vixie cron looks at the first character of the field, robfig/cron at each item.
    star: dialect === "vixie" ? items[0]?.text[0] === "*" : items.some(({ star }) => star),
  }));
}

function itemCase(dialect: DialectName, shape: Shape): fc.Arbitrary<DialectField> {
  const { min, max, names } = shape;
  const value = fc.integer({ min, max });
  const step = fc.integer({ min: 1, max: 7 });
  const item = (text: string, values: readonly number[], star = false) => ({
    text,
    values: names === WEEKDAYS ? values.map((day) => (day - min) % 7) : values,
    star,
  });
  const written = (at: number, named: boolean) => (named && names?.[at - min]) || `${at}`;
  const single = fc.tuple(value, fc.boolean()).map(([at, named]) => item(written(at, named), [at]));
  const range = fc.tuple(value, value, fc.boolean(), fc.option(step)).map(([a, b, named, by]) => {
    const wraps = dialect === "quartz";
    const [first, last] = wraps ? [a, b] : [Math.min(a, b), Math.max(a, b)];
    const text = `${written(first, named)}-${written(last, named)}`;
    // Quartz overlooks a step after names.
    const by1 = by === null || (wraps && named && names) ? 1 : by;
    return item(by1 === 1 ? text : `${text}/${by1}`, everyNth(circle(shape, first, last), by1));
  });
  const star = fc.option(step).map((by) => {
    const sign = dialect === "kubernetes" && by === 3 ? "?" : "*";
    const values = everyNth(circle(shape, min, max), by ?? 1);
    return item(by === null ? sign : `${sign}/${by}`, values, (by ?? 1) === 1);
  });
  const fromValue = fc
    .tuple(value, step)
    .map(([at, by]) => item(`${at}/${by}`, everyNth(circle(shape, at, max), by)));
  return dialect === "vixie"
    ? fc.oneof(single, range, star)
    : fc.oneof(single, range, star, fromValue);
}

/** The values from `first` to `last`, past the end of the field if `last` lies before it. */
function circle({ min, max }: Shape, first: number, last: number): readonly number[] {
  const run = (from: number, to: number) =>
    Array.from({ length: Math.max(0, to - from + 1) }, (_, index) => from + index);
  return last < first ? [...run(first, max), ...run(min, last)] : run(first, last);
}

function everyNth(values: readonly number[], step: number): readonly number[] {
  return values.filter((_, index) => index % step === 0);
}
