import type { DayRule } from "../model/schedule.ts";
import { valuesOf } from "../model/values.ts";
import { bitsOf } from "../parse/parse.ts";
import { endsOf, join, list, ordinal, ordinalWord, stepOf, type Values } from "./describe-words.ts";

const WEEKDAYS = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
const MONTHS = [
  "January",
  "February",
  "March",
  "April",
  "May",
  "June",
  "July",
  "August",
  "September",
  "October",
  "November",
  "December",
];
/** At least this many evenly spaced dates or years are described by their step, not listed. */
const MIN_STEPPED = 6;

/**
 * The days that any of the rules selects. The phrase is empty for all days, and starts with "in" if
 * only the months are restricted.
 */
export function describeDays(rules: readonly DayRule[], months: Values): string {
  const names = nameMonths(months);
  const inMonths = months.length === 12 ? "" : ` in ${names}`;
  const ofMonths = months.length === 12 ? "of the month" : `of ${names}`;

  // Rules that restrict only one field are merged, so that `1,L,15` reads like `1,15,L`.
  let dateMask = 0;
  let weekdayMask = 0;
  const counted = new Set<string>();
  const conditional: string[] = [];
  for (const { cron, monthlyPosition, monthDay } of rules) {
    const { dayOfMonth, dayOfWeek } = bitsOf(cron);
    const dates = valuesOf(dayOfMonth);
    const weekdays = valuesOf(dayOfWeek);
    const weeks = weekdays.length === 1 ? wholeWeeksOf(dates) : undefined;
    const day = kindOfDay(weekdays);
    if (monthDay !== undefined) {
      const conditions = [
        weekdays.length < 7 ? `, if that day is a ${day}` : "",
        // Only Spring's `W` restricts the dates: it skips a month that ends on that Sunday.
        dates.length < 31 ? `, unless the month ends on Sunday the ${ordinal(monthDay.date)}` : "",
      ].join("");
      if (conditions === "") counted.add(nameOf(monthDay));
      else conditional.push(`on ${nameOf(monthDay)} ${ofMonths}${conditions}`);
    } else if (monthlyPosition !== undefined) counted.add(fromEnd(monthlyPosition, day));
    else if (weekdays.length === 7) dateMask |= dayOfMonth;
    else if (dates.length === 31) weekdayMask |= dayOfWeek;
    else if (weeks) counted.add(`the ${join(weeks.map(ordinalWord))} ${day}`);
    else conditional.push(`on ${listDates(dates, "or")} ${ofMonths}, if that day is a ${day}`);
  }

  const dates = valuesOf(dateMask);
  const weekdays = valuesOf(weekdayMask);
  if (dates.length === 31 || weekdays.length === 7) return inMonths.trimStart();
  // Add "day" after the dates: "the 1st and the second Monday" would read as two Mondays.
  const day =
    dates.length > 0 && /\wday/.test([...counted].join()) && /\d\w\w$/.test(listDates(dates, "and"))
      ? " day"
      : "";
  const monthly = dates.length > 0 ? [listDates(dates, "and") + day, ...counted] : [...counted];
  const clauses = monthly.length > 0 ? [`on ${join(monthly)} ${ofMonths}`] : [];
  if (weekdays.length > 0) {
    // "every" keeps the weekdays from reading as a condition on the dates.
    const on = clauses.length > 0 ? "on every" : "on";
    clauses.push(`${on} ${listWeekdays(weekdays, "and")}${inMonths}`);
  }
  return join([...clauses, ...conditional]);
}

/** The months in English, such as "February, April and June". */
export function nameMonths(months: Values): string {
  return alternating(months, 12, "month") ?? list(months, (month) => MONTHS[month - 1] as string);
}

/** A phrase of `describeDays`, restricted to these years. */
export function withYears(days: string, years: Values | undefined): string {
  if (years === undefined) return days;
  const endsWithMonth = MONTHS.some((month) => days.endsWith(month));
  if (endsWithMonth && years.length === 1) return `${days} ${years[0]}`;
  return `${days && `${days}, `}in ${stepped(years, "year", String) ?? list(years)}`;
}

/**
 * The weeks of the month that the dates cover, such as week 3 for 15 to 21. `undefined` if the
 * dates cover any week only in part.
 */
function wholeWeeksOf(dates: Values): Values | undefined {
  const weeks = [...new Set(dates.map((date) => Math.ceil(date / 7)))];
  const size = weeks.reduce((sum, week) => sum + (week === 5 ? 3 : 7), 0);
  return size === dates.length ? weeks : undefined;
}

function nameOf({ date, nearestWeekday }: NonNullable<DayRule["monthDay"]>): string {
  const day = date > 0 ? `the ${ordinal(date)}` : fromEnd(date, "day");
  if (!nearestWeekday) return day;
  if (Math.abs(date) > 1) return `the weekday nearest ${day}`;
  return date === 1 ? "the first weekday" : "the last weekday";
}

function fromEnd(position: number, day: string): string {
  if (position === -1) return `the last ${day}`;
  return `the ${ordinalWord(-position)}-to-last ${day}`;
}

function kindOfDay(weekdays: Values): string {
  if (weekdays.length === 7) return "day";
  return weekdays.join("") === "12345" ? "weekday" : listWeekdays(weekdays, "or");
}

function listDates(dates: Values, conjunction: string): string {
  return (
    alternating(dates, 31, "day") ??
    stepped(dates, "day", (date) => `the ${ordinal(date)}`) ??
    `the ${list(dates, ordinal, conjunction)}`
  );
}

function listWeekdays(weekdays: Values, conjunction: string): string {
  const hasWeekend = weekdays[0] === 0 && weekdays.at(-1) === 6;
  const ordered = hasWeekend ? [...weekdays.slice(1), 7] : weekdays;
  return list(ordered, (weekday) => WEEKDAYS[weekday % 7] as string, conjunction);
}

/**
 * Describes evenly spaced values: "every third day from the 1st through the 31st". Both ends are
 * named, because the step does not continue past them. `undefined` if a list reads better.
 */
function stepped(
  values: Values,
  unit: string,
  name: (value: number) => string,
): string | undefined {
  const step = stepOf(values, MIN_STEPPED) ?? 1;
  if (step === 1) return undefined;
  const [first, last] = endsOf(values);
  return `every ${ordinalWord(step)} ${unit} from ${name(first)} through ${name(last)}`;
}

/** "every odd-numbered day" or the like, if the values are all odd or all even ones up to `max`. */
function alternating(values: Values, max: number, unit: string): string | undefined {
  const [first, last] = endsOf(values);
  if (stepOf(values) !== 2 || first > 2 || last < max - 1) return undefined;
  return `every ${first === 1 ? "odd" : "even"}-numbered ${unit}`;
}
