import { argumentTypeError } from "@mesh/input";
import {
  type Bits,
  datePossible,
  FULL_DAYS,
  FULL_MONTHS,
  FULL_WEEKDAYS,
  highestBit,
  lowestBit,
} from "../model/bits.ts";
import { FIELDS, type FieldRule } from "../model/field-rules.ts";

/** A longer string is refused without being read. */
export const MAX_LENGTH = 256;

/** Something that the grammar does not allow, and its position in the text. */
export interface Stop {
  readonly why: "item" | "digits" | "range" | "order" | "step" | "stepOnValue";
  readonly from: number;
  readonly to: number;
}

// The scanner stores here the bit masks of the field that it has just read, or what stopped it.
// Creating an object for each field would take longer than reading it.
let low = 0;
let high = 0;
let starred = false;
let stopped: Stop = { why: "item", from: 0, to: 0 };

const FULL_HOURS = 0xff_ffff;

const [MINUTE, HOUR, DAY_OF_MONTH, MONTH, DAY_OF_WEEK] = FIELDS;

/** The bit masks of a valid string, else `undefined`. `diagnose` then finds out what is wrong. */
export function scan(text: string): Bits | undefined {
  if (typeof text !== "string")
    throw argumentTypeError("the text of a cron expression must be a string");
  const length = text.length;
  if (length > MAX_LENGTH) return undefined;
  let at = 0;
  while (isEdge(text.charCodeAt(at))) at++;
  at = scanField(text, at, MINUTE);
  const minuteLow = low;
  const minuteHigh = high;
  const hasMinuteStar = starred;
  at = scanField(text, skipBlanks(text, at), HOUR);
  const hour = low;
  const fixedTime = !starred && (!hasMinuteStar || hour !== FULL_HOURS);
  at = scanField(text, skipBlanks(text, at), DAY_OF_MONTH);
  const dayOfMonth = low;
  at = scanField(text, skipBlanks(text, at), MONTH);
  const month = low;
  at = scanField(text, skipBlanks(text, at), DAY_OF_WEEK);
  const dayOfWeek = low;
  if (at < 0) return undefined;
  while (isEdge(text.charCodeAt(at))) at++;
  if (at < length) return undefined;
  const firstMinute = minuteLow !== 0 ? lowestBit(minuteLow) : 32 + lowestBit(minuteHigh);
  const lastMinute = minuteHigh !== 0 ? 32 + highestBit(minuteHigh) : highestBit(minuteLow);
  return {
    source: text,
    minuteLow,
    minuteHigh,
    hour,
    dayOfMonth,
    month,
    dayOfWeek,
    firstTime: lowestBit(hour) * 60 + firstMinute,
    lastTime: highestBit(hour) * 60 + lastMinute,
    everyDay: dayOfMonth === FULL_DAYS && month === FULL_MONTHS && dayOfWeek === FULL_WEEKDAYS,
    possible: datePossible(dayOfMonth, month),
    fixedTime,
    extension: undefined,
  };
}

/**
 * The first error in the text of one field, `undefined` if the field is valid. For the reason
 * `item` the position is where reading stopped, not the whole item.
 */
export function stopIn(field: string, rule: FieldRule): Stop | undefined {
  const end = scanField(field, 0, rule);
  if (end === field.length) return undefined;
  return end < 0 ? stopped : { why: "item", from: end, to: end };
}

/** Reads one field. Returns the position after it, or -1 if it or an earlier field is invalid. */
function scanField(text: string, start: number, { min, max }: FieldRule): number {
  low = 0;
  high = 0;
  starred = false;
  if (start < 0) return -1;
  let at = start;
  for (;;) {
    const item = at;
    let first = min;
    let last = max;
    let code = text.charCodeAt(at);
    let single = false;
    if (code === STAR) {
      starred = true;
      code = text.charCodeAt(++at);
    } else {
      for (first = 0; isDigit(code); code = text.charCodeAt(++at)) first = first * 10 + code - 48;
      if (at === item || at > item + 4) return stop(at === item ? "item" : "digits", item, at);
      if (first < min || first > max) return stop("range", item, at);
      last = first;
      single = code !== DASH;
      if (!single) {
        const digits = ++at;
        code = text.charCodeAt(at);
        for (last = 0; isDigit(code); code = text.charCodeAt(++at)) last = last * 10 + code - 48;
        if (at === digits || at > digits + 4) {
          return stop(at === digits ? "item" : "digits", digits, at);
        }
        if (last < min || last > max) return stop("range", digits, at);
        if (first > last) return stop("order", item, at);
      }
    }
    let step = 1;
    if (code === SLASH) {
      const digits = ++at;
      code = text.charCodeAt(at);
      for (step = 0; isDigit(code); code = text.charCodeAt(++at)) step = step * 10 + code - 48;
      if (at === digits) return stop("item", digits, at);
      if (single) return stop("stepOnValue", item, at);
      if (step === 0 || at > digits + 4) return stop(step === 0 ? "step" : "digits", digits, at);
    }
    include(first, last, step);
    if (code !== COMMA) return at;
    at++;
  }
}

function stop(why: Stop["why"], from: number, to: number): -1 {
  stopped = { why, from, to };
  return -1;
}

/** Adds `first`, `first + step`, … up to `last` to the bit masks of the field. */
function include(first: number, last: number, step: number): void {
  if (step === 1) {
    if (first < 32) low |= range(first, last < 32 ? last : 31);
    if (last > 31) high |= range(first > 31 ? first - 32 : 0, last - 32);
    return;
  }
  for (let value = first; value <= last; value += step) {
    if (value < 32) low |= 1 << value;
    else high |= 1 << (value - 32);
  }
}

function range(first: number, last: number): number {
  return ((2 << (last - first)) - 1) << first;
}

const STAR = 42;
const COMMA = 44;
const DASH = 45;
const SLASH = 47;

function isDigit(code: number): boolean {
  return code >= 48 && code <= 57;
}

function isBlank(code: number): boolean {
  return code === 32 || code === 9;
}

function isEdge(code: number): boolean {
  return isBlank(code) || code === 13 || code === 10;
}

/** The position after one or more blanks, or -1 if there is no blank. */
function skipBlanks(text: string, start: number): number {
  let at = start;
  while (isBlank(text.charCodeAt(at))) at++;
  return at > start ? at : -1;
}
