import { isInstant } from "./instant.ts";
import type { Instant } from "./when.ts";

/** An instant, or why the string is not one and how to fix it. */
export type ParsedInstant =
  { readonly ok: true; readonly value: Instant } | { readonly ok: false; readonly reason: string };

const MAX_LENGTH = 100;
const MINUTE_MS = 60_000;
const MONTHS = [
  "january",
  "february",
  "march",
  "april",
  "may",
  "june",
  "july",
  "august",
  "september",
  "october",
  "november",
  "december",
];
const WEEKDAYS = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];

const OFFSET = /(?:z|gmt|utc|(?:gmt|utc)? ?([+-])(\d\d):?(\d\d))$/;
/** The zone and calendar that follow the offset in the text of a `Temporal.ZonedDateTime`. */
const ANNOTATIONS = /(\[[^[\]]+\])+$/;
const TIME = /(?:^|[t ])(\d\d?):(\d\d)(?::(\d\d)(?:\.(\d+))?)?(?: ?([ap])m)?(?=[ ,]|$)/;

const refused = (reason: string): ParsedInstant => ({ ok: false, reason });

/**
 * The instant of a string that has only one meaning: ISO 8601, RFC 2822 and similar forms, with a
 * four-digit year and a UTC offset. Unlike `Date.parse`, it never guesses the order of day and
 * month, uses the local time zone or rolls 30 February over. It truncates to milliseconds.
 */
export function parseInstant(text: string): ParsedInstant {
  if (typeof text !== "string") return refused("it is not a string");
  if (text.length > MAX_LENGTH) return refused("it is too long");
  const source = text.trim().replace(ANNOTATIONS, "").toLowerCase().replace(/\s+/g, " ");
  const offset = OFFSET.exec(source);
  if (offset === null) return refused("it has no UTC offset of the form Z or +01:00 at its end");
  const [, sign, hours = "0", minutes = "0"] = offset;
  const local = source.slice(0, offset.index);
  const time = TIME.exec(local);
  const day = parseDay(local.replace(TIME, " "));
  if (!day.ok) return day;
  const timeMs = time === null ? 0 : timeOfDayMs(time);
  if (timeMs === undefined) return refused("that time of day does not exist");
  if (Number(hours) > 23 || Number(minutes) > 59) return refused("that UTC offset does not exist");
  const offsetMs = (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS;
  const value = day.value + timeMs - offsetMs;
  return isInstant(value) ? { ok: true, value } : refused("it is outside the years 0000 to 9999");
}

/** The start of a calendar day in UTC. */
function parseDay(text: string): ParsedInstant {
  const words = text.trim().split(/[ ,./-]+/);
  if (words.at(-1) === "") words.pop();
  const weekday = indexOfName(WEEKDAYS, words[0] ?? "");
  const fields = dateFields(weekday < 0 ? words : words.slice(1));
  if (fields === undefined)
    return refused("the date is ambiguous or unreadable; write it as YYYY-MM-DD");
  const [year, month, day] = fields;
  const date = new Date(0);
  const value = date.setUTCFullYear(year, month - 1, day);
  if (date.getUTCMonth() !== month - 1) return refused("that date does not exist");
  if (weekday >= 0 && weekday !== date.getUTCDay())
    return refused("the weekday does not match the date");
  return { ok: true, value };
}

function dateFields(
  words: readonly string[],
): readonly [year: number, month: number, day: number] | undefined {
  const yearIndex = words.findIndex((word) => /^(\+00)?\d{4}$/.test(word));
  if (words.length !== 3 || yearIndex < 0) return undefined;
  const year = Number(words[yearIndex]);
  const others = words.filter((_, index) => index !== yearIndex);
  const [first, second] = others.filter((word) => /^\d\d?$/.test(word)).map(Number);
  if (first === undefined) return undefined;
  if (second === undefined) {
    const month = Math.max(...others.map((word) => indexOfName(MONTHS, word))) + 1;
    return month === 0 ? undefined : [year, month, first];
  }
  // Before a year, month and day are clear only if swapping them gives no other date.
  const isClear = yearIndex === 0 || second > 12 || first === second;
  return isClear ? [year, first, second] : undefined;
}

function indexOfName(names: readonly string[], word: string): number {
  return word.length < 3 ? -1 : names.findIndex((name) => name.startsWith(word));
}

function timeOfDayMs(match: RegExpExecArray): number | undefined {
  const [, hours, minutes, seconds = "0", fraction = "", meridiem] = match;
  let hour = Number(hours);
  if (meridiem !== undefined) {
    if (hour > 12) return undefined;
    hour = (hour % 12) + (meridiem === "p" ? 12 : 0);
  }
  if (Number(minutes) > 59 || Number(seconds) > 59) return undefined;
  const milliseconds = Number(seconds) * 1000 + Number(fraction.padEnd(3, "0").slice(0, 3));
  const total = (hour * 60 + Number(minutes)) * MINUTE_MS + milliseconds;
  // ISO 8601 allows 24:00 for the end of a day.
  return total <= 24 * 60 * MINUTE_MS ? total : undefined;
}
