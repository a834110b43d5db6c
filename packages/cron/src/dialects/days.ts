import type { FieldRule } from "../model/field-rules.ts";
import type { DayRule } from "../model/schedule.ts";
import { CRON_PARSER, type Dialect, SPRING } from "./dialect.ts";
import { readField } from "./fields.ts";
import type { AddNote, Part } from "./notes.ts";
import { convertFields, datesOfWeek, NEVER, type SixFields } from "./schedule.ts";

// A strict expression has no `L`, `W` or `#`, and a day must match both of its day fields. So a
// dialect's day fields are split into terms (pairs of a date and a weekday), and each term is
// converted separately. A day matches the schedule if it matches any term.

/** Two day fields that must both match, as the dialect writes their values. */
interface Term extends Omit<DayRule, "cron"> {
  readonly date: Part;
  readonly weekday: Part;
}

/** The expressions that together select the days of a schedule. Empty if no date matches. */
export function convertDays(
  whole: Part,
  fields: SixFields,
  dialect: Dialect,
  addNote: AddNote,
): readonly DayRule[] {
  const [, minute, hour, , month] = fields;
  const bothMatch = { ...dialect, anyDay: /^/ };
  // Drop the error `NEVER` of a single term: in "30 February or any Monday", one term never
  // matches, but the schedule does.
  const unlessNever: AddNote = (part, note) => (note === NEVER ? undefined : addNote(part, note));
  const rules = termsOf(fields, dialect, addNote).flatMap(({ date, weekday, ...position }) =>
    convertFields(whole, [minute, hour, date, month, weekday], bothMatch, unlessNever).map(
      (cron): DayRule => ({ cron, ...position }),
    ),
  );
  return rules.filter(isPossible);
}

/** Whether a day needs to match only one of the two day fields. */
export function isEitherDay([, , , date, , weekday]: SixFields, { anyDay }: Dialect): boolean {
  return !anyDay.test(date.text) && !anyDay.test(weekday.text);
}

/** Whether any month of the rule is long enough for its day, such as `L-30` or `31W`. */
function isPossible({ cron, monthlyPosition = -1, monthDay }: DayRule): boolean {
  const lengthOf = (month: number) => (month === 2 ? 29 : [4, 6, 9, 11].includes(month) ? 30 : 31);
  return cron.month.some((month) => lengthOf(month) >= Math.abs(monthDay?.date ?? monthlyPosition));
}

function termsOf(fields: SixFields, dialect: Dialect, addNote: AddNote): readonly Term[] {
  const [, , , date, , weekday] = fields;
  const dates = itemsOf(date, dialect, "date");
  const weekdays = itemsOf(weekday, dialect, "weekday");
  const pairs: readonly (readonly [Part, Part])[] = isEitherDay(fields, dialect)
    ? [
        ...dates.map((one) => [one, every(weekday)] as const),
        ...weekdays.map((one) => [every(date), one] as const),
      ]
    : dates.flatMap((one) => weekdays.map((other) => [one, other] as const));
  return pairs.flatMap(([one, other]) => termOf(one, other, dialect, addNote) ?? []);
}

const every = ({ at }: Part): Part => ({ text: "*", at });

/**
 * Splits a day field into items: each position (`L`, `15W`, `FRI#2`) is one item, and neighbouring
 * plain values stay together as a list.
 */
function itemsOf(field: Part, dialect: Dialect, kind: "date" | "weekday"): readonly Part[] {
  const { positions } = dialect;
  if (dialect === SPRING && field.text === "?") return [every(field)];
  if (positions === undefined) return [field];
  if (!positions.inLists) {
    // Alone, `L` is the last day of the week.
    return [kind === "weekday" && /^L$/i.test(field.text) ? { ...field, text: "7" } : field];
  }
  if (dialect === CRON_PARSER && field.text.includes("#")) return [field];
  const parts: Part[] = [];
  let { at } = field;
  for (const text of field.text.split(",")) {
    const previous = parts.at(-1);
    if (!previous || positions[kind].test(previous.text) || positions[kind].test(text)) {
      parts.push({ text, at });
    } else parts[parts.length - 1] = { ...previous, text: `${previous.text},${text}` };
    at += text.length + 1;
  }
  return parts;
}

const isAny = ({ text }: Part): boolean => text === "*" || text === "?";

/** The term for two items that must both match. `undefined` after an error. */
function termOf(date: Part, weekday: Part, dialect: Dialect, addNote: AddNote): Term | undefined {
  const position = dialect.positions?.date.exec(date.text);
  const [, day, nth] = dialect.positions?.weekday.exec(weekday.text) ?? [];
  if (day === undefined) {
    return position ? dateTerm(date, weekday, position, dialect) : { date, weekday };
  }
  const only = { ...weekday, text: day };
  if (isAny(date) && nth === undefined) return { date, weekday: only, monthlyPosition: -1 };
  if (isAny(date)) return { date: { ...date, text: datesOfWeek(Number(nth)) }, weekday: only };
  if (position || nth === undefined) {
    const message = `weekday ${weekday.text} is not supported with day of month ${date.text}`;
    return addNote(weekday, {
      code: "no-equal",
      message,
      help: "write * in one of the two fields",
    });
  }
  const dates = readField(date, dialect.fields[2] as FieldRule, dialect, addNote) ?? [];
  const text = dates.filter((one) => Math.ceil(one / 7) === Number(nth)).join();
  if (text !== "") return { date: { ...date, text }, weekday: only };
  // None of the dates is in the nth week, so the term never matches. The impossible position -32
  // makes `isPossible` drop the term after its fields have been validated.
  return { date, weekday: only, monthlyPosition: -32 };
}

function dateTerm(
  item: Part,
  weekday: Part,
  [, before = "0", day, nearest]: RegExpExecArray,
  dialect: Dialect,
): Term {
  const date = day === undefined ? -1 - Number(before) : Number(day);
  const nearestWeekday = nearest !== undefined;
  if (isAny(weekday) && (date === -1 || !nearestWeekday)) {
    const weekdays = nearestWeekday ? { ...item, text: "MON-FRI" } : weekday;
    return { date: every(item), weekday: weekdays, monthlyPosition: date };
  }
  // If the date of `W` is a Sunday and the last day of the month, Spring does not move back to the
  // Friday. So the days before `date - 1` are excluded.
  const text = dialect === SPRING && date >= 28 ? `${date - 1}-31` : "*";
  return { date: { ...item, text }, weekday, monthDay: { date, nearestWeekday } };
}
