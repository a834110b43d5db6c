import type { FieldRule } from "../model/field-rules.ts";
import type { DayRule } from "../model/schedule.ts";
import { CRON_PARSER, type Dialect, SPRING } from "./dialect.ts";
import { readField } from "./fields.ts";
import type { AddNote, Part } from "./notes.ts";
import { convertFields, datesOfWeek, NEVER, type SixFields } from "./schedule.ts";

// A strict expression has none of `L`, `W` and `#`, and needs both day fields to match. So the day
// fields of a dialect are split into terms, of which one must match, and each term is converted
// alone.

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
  // In "30 February or any Monday", one term never matches but the schedule does.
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

/** `L-30` and `31W` need a month that is long enough. */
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

/** The items that are a position in the month, and the lists between them. */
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
  // No month has such a position, so the term is dropped after its fields have been checked.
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
  // If a month ends on that date and it is a Sunday, Spring does not go back to the Friday.
  const text = dialect === SPRING && date >= 28 ? `${date - 1}-31` : "*";
  return { date: { ...item, text }, weekday, monthDay: { date, nearestWeekday } };
}
