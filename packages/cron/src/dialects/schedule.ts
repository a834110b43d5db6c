import { formatValues } from "../format/format.ts";
import type { CronExpression } from "../model/expression.ts";
import { FIELD_ORDER, FIELDS, type FieldRule, MACROS } from "../model/field-rules.ts";
import { SHORTEN } from "../parse/mistakes.ts";
import { isSatisfiable, parseCron, safeParseCron } from "../parse/parse.ts";
import { type Dialect, QUARTZ } from "./dialect.ts";
import { readField } from "./fields.ts";
import {
  type AddNote,
  type Note,
  noteRewritten,
  noteWrongFields,
  type Part,
  splitWords,
} from "./notes.ts";
import { macroWording } from "./steps.ts";

/** The greatest length of a schedule, both as it was found and after it is converted. */
export const MAX_SCHEDULE = 256;

/** The expression for a word such as `@daily`. Empty, with a note, if there is none. */
export function convertMacro(
  macro: Part,
  dialect: Dialect,
  addNote: AddNote,
): readonly CronExpression[] {
  const source = expandMacro(macro, dialect, addNote);
  if (source === undefined) return [];
  noteRewritten(macro, source, "write the five fields", addNote);
  return [parseCron(source)];
}

/** The fields for which a word such as `@daily` stands. `undefined`, with a note, if none. */
export function expandMacro(
  macro: Part,
  { macros }: Dialect,
  addNote: AddNote,
): string | undefined {
  const { text } = macro;
  const source = macros[text];
  if (source !== undefined) return source;
  const wording = macroWording(text.split(/[ \t]+/));
  if (wording !== undefined) return addNote(macro, { code: "no-equal", ...wording });
  const allowed = Object.keys(macros);
  const word = text.toLowerCase();
  // For a macro that the dialect lacks, the help gives the equivalent fields. Sunday is written as
  // `SUN`, because its number differs between dialects.
  const near = allowed.includes(word) ? word : MACROS[word]?.replace(/ 0$/, " SUN");
  const message = `${text.slice(0, 40)} is not a known word`;
  const otherwise = allowed.length > 0 ? "the fields, or one of the known words" : "the fields";
  const help = `write ${near ?? otherwise}`;
  return addNote(macro, { code: "syntax", message, help, allowed });
}

/** The seconds and the five fields. */
export type SixFields = readonly [Part, Part, Part, Part, Part, Part];

/** A schedule split into its fields. If the text has no seconds field, the first field is `0`. */
export interface Split {
  readonly fields: SixFields;
  readonly hasSeconds: boolean;
  readonly year?: Part | undefined;
}

/** Splits a schedule of Quartz or EventBridge. `undefined`, with a note, if it is refused. */
export function splitQuartz(whole: Part, dialect: Dialect, addNote: AddNote): Split | undefined {
  const hasSeconds = dialect === QUARTZ;
  const words = [...(hasSeconds ? [] : [{ text: "0", at: whole.at }]), ...splitWords(whole, 8)];
  const [, , , dayOfMonth, , dayOfWeek, year] = words;
  if (!hasSeconds && words.length !== 7) {
    return noteWrongFields(whole, "six fields", addNote, `${FIELD_ORDER}, year`);
  }
  if (!dayOfWeek || words.length > 7) {
    return noteWrongFields(whole, "six or seven fields", addNote, `second, ${FIELD_ORDER}, year`);
  }
  const marks = words.filter(({ text }) => text.includes("?"));
  const [mark] = marks;
  if (marks.length !== 1 || mark?.text !== "?" || (mark !== dayOfMonth && mark !== dayOfWeek)) {
    const message = `${dialect.name} requires ? in exactly one of the two day fields`;
    const help = "write ? in the day field that does not matter; Sunday is weekday 1 there";
    return addNote(whole, { code: "syntax", message, help });
  }
  return { fields: words.slice(0, 6) as unknown as SixFields, hasSeconds, year };
}

/** The dates on which the nth Monday, or any other weekday, of a month can fall: `15-21`. */
export function datesOfWeek(nth: number): string {
  return `${nth * 7 - 6}-${Math.min(nth * 7, 31)}`;
}

export const NEVER: Note = {
  code: "never",
  message: "no date ever matches: none of the months has such a day",
  help: "use a day that one of the months has",
};

/** The values that the dialect reads from a field, and the equivalent text in the strict syntax. */
interface Field {
  readonly values: readonly number[];
  readonly text: string;
  /** For a day field: whether the dialect treats it as a wildcard (see `Dialect.anyDay`). */
  readonly anyDay: boolean;
}

/**
 * Strict expressions that together match exactly the minutes at which a dialect runs a schedule of
 * five fields. No two match the same minute. Empty, with an error note, if the schedule never runs
 * or cannot be converted.
 */
export function convertFields(
  whole: Part,
  parts: readonly Part[],
  dialect: Dialect,
  addNote: AddNote,
): readonly CronExpression[] {
  if (whole.text.length > MAX_SCHEDULE) return noteTooLong(whole, addNote);
  const fields = readFields(parts, dialect, addNote);
  if (fields === undefined) return [];
  const [minute, hour, dayOfMonth, month, dayOfWeek] = fields;
  const either = !dayOfMonth.anyDay && !dayOfWeek.anyDay;
  const days = either
    ? eitherDay(dayOfMonth, dayOfWeek)
    : [[dayOfMonth.text, dayOfWeek.text] as const];
  const sources = days.map(([date, weekday]) =>
    [minute.text, hour.text, date, month.text, weekday].join(" "),
  );
  if (sources.some(({ length }) => length > MAX_SCHEDULE)) return noteTooLong(whole, addNote);
  const expressions = sources.map((source) => parseCron(source)).filter(isSatisfiable);
  if (expressions.length === 0) {
    addNote(whole, NEVER);
  } else if (either) {
    const written = expressions.map(({ source }) => source).join(" and ");
    const why = "because one matching day field is enough";
    const message = `${whole.text} is converted to ${written}, ${why}`;
    const help =
      expressions.length > 1 ? "use both: they never match the same minute" : "use this expression";
    addNote(whole, { code: "either-day", severity: "warning", message, help });
  }
  return expressions;
}

type FiveFields = readonly [Field, Field, Field, Field, Field];

function readFields(
  parts: readonly Part[],
  dialect: Dialect,
  addNote: AddNote,
): FiveFields | undefined {
  const read = parts.map((part, index) =>
    readField(part, dialect.fields[index] as FieldRule, dialect, addNote),
  );
  if (read.includes(undefined)) return undefined;
  // A fixed time runs exactly once at a clock change. The search takes a dialect's time for fixed
  // if neither its minute nor its hour contains `*`, so remove or add one as the dialect requires.
  const [minute, hour] = parts as readonly [Part, Part];
  const hours = read[1] as readonly number[];
  const fixed = dialect.isFixedTime?.(minute.text, hour.text, hours);
  const needsStar = fixed === false && !`${minute.text}${hour.text}`.includes("*");
  const fields = parts.map((part, index): Field => {
    const values = read[index] as readonly number[];
    const withoutStar = fixed === true && index < 2;
    const text =
      needsStar && index === 1
        ? writeValues(values, FIELDS[1])
        : writeField(part, values, FIELDS[index] as FieldRule, withoutStar, addNote);
    return { values, text, anyDay: dialect.anyDay.test(part.text) };
  });
  return fields as unknown as FiveFields;
}

/**
 * A field in the strict syntax: its own text if that means the same there, or else an equivalent
 * text, with a warning. With `withoutStar`, a `*` is written as a range.
 */
function writeField(
  part: Part,
  values: readonly number[],
  rule: FieldRule,
  withoutStar: boolean,
  addNote: AddNote,
): string {
  const { text } = part;
  if (text === "*" && !withoutStar) return text;
  if (!(withoutStar && text.includes("*")) && hasSameValues(text, values, rule)) return text;
  const written = writeValues(values, rule).replace(
    "*",
    withoutStar ? `${rule.min}-${rule.max}` : "*",
  );
  noteRewritten(part, written, howToWrite(text, rule), addNote);
  return written;
}

function hasSameValues(text: string, values: readonly number[], { key }: FieldRule): boolean {
  const source = FIELDS.map((field) => (field.key === key ? text : "*")).join(" ");
  const here = safeParseCron(source);
  const own = here.ok ? here.value[key] : [];
  return own.length === values.length && own.every((value, index) => value === values[index]);
}

function howToWrite(text: string, { key, name, min, max }: FieldRule): string {
  if (text === "?") return "write * for every value";
  if (key === "dayOfWeek") return "write weekdays as numbers: 0 is Sunday, 6 is Saturday";
  if (/[a-z]/i.test(text)) return `write numbers: ${name} is ${min}-${max}`;
  return "use values, ranges in ascending order, and steps after * or a range";
}

/** The values as a list, or as a range with a step if that is shorter. */
function writeValues(values: readonly number[], { min, max }: FieldRule): string {
  if (values.length > max - min) return "*";
  const list = formatValues(values);
  const [first = 0, second = 0] = values;
  const step = second - first;
  if (!values.every((value, index) => value === first + step * index)) return list;
  const last = first + step * (values.length - 1);
  const end = last + step > max ? max : last;
  const range = first === min && end === max ? `*/${step}` : `${first}-${end}/${step}`;
  return range.length < list.length ? range : list;
}

const DAY_OF_MONTH = FIELDS[2] as FieldRule;

/**
 * The pairs of day fields for a schedule that needs only one matching day field. The first pair has
 * the dates, and the second the weekdays on all other dates, so that no day matches both.
 */
function eitherDay(date: Field, weekday: Field): readonly (readonly [string, string])[] {
  const others: number[] = [];
  for (let day = DAY_OF_MONTH.min; day <= DAY_OF_MONTH.max; day++) {
    if (!date.values.includes(day)) others.push(day);
  }
  if (others.length === 0 || weekday.values.length === 7) return [["*", "*"]];
  return [
    [date.text, "*"],
    [writeValues(others, DAY_OF_MONTH), weekday.text],
  ];
}

export function noteTooLong(whole: Part, addNote: AddNote): readonly CronExpression[] {
  const message = `the schedule has over ${MAX_SCHEDULE} characters`;
  addNote(whole, { code: "too-long", message, help: SHORTEN });
  return [];
}
