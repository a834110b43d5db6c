import type { DayRule } from "../model/schedule.ts";
import { CRON_PARSER, type Dialect } from "./fields.ts";
import type { AddNote, Part } from "./notes.ts";
import { convertFields, datesOfWeek, NEVER, type SixFields } from "./schedule.ts";

// A strict expression has neither `L` nor `#`, and needs both day fields to match. So the day
// fields of a dialect are split into terms, of which one must match, and each term is converted
// alone.

/** Two day fields that must both match, as the dialect writes their values. */
interface Term {
  readonly date: Part;
  readonly weekday: Part;
  readonly monthlyPosition?: number;
}

/** The expressions that together select the days of a schedule. Empty if no date matches. */
export function convertDays(
  whole: Part,
  [, minute, hour, date, month, weekday]: SixFields,
  dialect: Dialect,
  addNote: AddNote,
): readonly DayRule[] {
  const bothMatch = { ...dialect, anyDay: /^/ };
  // In "30 February or any Monday", one term never matches but the schedule does.
  const unlessNever: AddNote = (part, note) => (note === NEVER ? undefined : addNote(part, note));
  const rules = termsOf(date, weekday, dialect).flatMap(({ date, weekday, ...position }) =>
    convertFields(whole, [minute, hour, date, month, weekday], bothMatch, unlessNever).map(
      (cron): DayRule => ({ cron, ...position }),
    ),
  );
  return rules.filter(isPossible);
}

/** `L-29` and `L-30` need a month that is long enough. */
function isPossible({ cron, monthlyPosition = -1 }: DayRule): boolean {
  const lengthOf = (month: number) => (month === 2 ? 29 : [4, 6, 9, 11].includes(month) ? 30 : 31);
  return cron.month.some((month) => lengthOf(month) >= -monthlyPosition);
}

function termsOf(date: Part, weekday: Part, dialect: Dialect): readonly Term[] {
  const hasExtensions = dialect === CRON_PARSER || dialect.isQuartzLike;
  if (!hasExtensions) {
    if (dialect.anyDay.test(date.text) || dialect.anyDay.test(weekday.text)) {
      return [{ date, weekday }];
    }
    return [
      { date, weekday: every(weekday) },
      { date: every(date), weekday },
    ];
  }
  const isRestricted = ({ text }: Part) => text !== "*" && text !== "?";
  const terms = [
    ...(isRestricted(date) ? itemsOf(date, dialect).map((one) => dateTerm(one, dialect)) : []),
    ...(isRestricted(weekday)
      ? itemsOf(weekday, dialect).map((one) => weekdayTerm(one, dialect))
      : []),
  ];
  return terms.length > 0 ? terms : [{ date, weekday }];
}

const every = ({ at }: Part): Part => ({ text: "*", at });

/** The items that end in `L`, and the lists between them. Only cron-parser has `L` in a list. */
function itemsOf(field: Part, dialect: Dialect): readonly Part[] {
  if (dialect !== CRON_PARSER || field.text.includes("#")) return [field];
  const parts: Part[] = [];
  let { at } = field;
  for (const text of field.text.split(",")) {
    const previous = parts.at(-1);
    if (previous === undefined || isLast(previous.text) || isLast(text)) parts.push({ text, at });
    else parts[parts.length - 1] = { ...previous, text: `${previous.text},${text}` };
    at += text.length + 1;
  }
  return parts;
}

const isLast = (text: string): boolean => text.endsWith("L");

function dateTerm(date: Part, dialect: Dialect): Term {
  const all = every(date);
  const pattern = dialect.isQuartzLike ? /^L(?:(W)|-([12]?\d|30))?$/i : /^L$/;
  const [last, workingDay, before = 0] = pattern.exec(date.text) ?? [];
  if (last === undefined) return { date, weekday: all };
  const weekday = workingDay ? { ...date, text: "MON-FRI" } : all;
  return { date: all, weekday, monthlyPosition: -1 - Number(before) };
}

function weekdayTerm(weekday: Part, { isQuartzLike }: Dialect): Term {
  const date = every(weekday);
  // Alone, `L` is the last day of the week.
  if (isQuartzLike && /^L$/i.test(weekday.text))
    return { date, weekday: { ...weekday, text: "7" } };
  const [, day, nth] = /^(\d|[a-z]{3}|[*?](?=#))(?:L|#([1-5]))$/i.exec(weekday.text) ?? [];
  if (day === undefined) return { date, weekday };
  const only = { ...weekday, text: day };
  if (nth === undefined) return { date, weekday: only, monthlyPosition: -1 };
  return { date: { ...date, text: datesOfWeek(Number(nth)) }, weekday: only };
}
