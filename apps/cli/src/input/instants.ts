import {
  admitTimeZone,
  nextOccurrence,
  parseCron,
  previousOccurrence,
  type ZoneSource,
} from "@mesh/cron";
import { formatDiagnostic, type ParsedInstant, parseInstant as parseWithOffset } from "@mesh/input";
import { badInput, badText } from "../errors/command-error.ts";
import { type Clockface, offsetMs } from "../output/times.ts";

const DAY_MS = 86_400_000;

/** The flag that is parsed, with the user's current time and zone. */
interface Asked {
  readonly option: string;
  readonly now: number;
  /** The time zone of times without an offset; UTC if absent. */
  readonly reader?: Clockface | undefined;
}

/** Whether a bare `2h` or `06:00` lies before or after now. */
type Direction = "past" | "future";

/** Any time. A bare `2h` or `06:00` is in the future. */
export function parseInstant(text: string, asked: Asked): number {
  return parseTime(text, asked, "future");
}

/** Any time. A bare `12h` or `18:00` is in the past. */
export function parsePast(text: string, asked: Asked): number {
  return parseTime(text, asked, "past");
}

/** A time after now. */
export function parseFuture(text: string, asked: Asked): number {
  const at = parseTime(text, asked, "future");
  if (at > asked.now) return at;
  const help = "specify a time in the future";
  throw badInput("usage.past", `${asked.option}: "${text}" is in the past`, help);
}

/** A duration (`90s`, `1h30m`, `3m 20s`, `1.5h`, `2 days`) in whole seconds, from 1s to 366d. */
export function parseSeconds(text: string, { option }: { option: string }): number {
  const ms = durationMs(text) ?? 0;
  if (ms >= 1000 && ms <= 366 * DAY_MS && ms % 1000 === 0) return ms / 1000;
  throw badInput(
    "usage.length",
    `${option}: "${text}" is not a valid duration`,
    `use whole seconds from 1s to 366d, for example ${option} 90s, 1h30m or 30d`,
  );
}

const UNITS: readonly (readonly [name: RegExp, ms: number])[] = [
  [/^ms$/, 1],
  [/^s(ec(ond)?s?)?$/i, 1000],
  // A capital M could mean months.
  [/^m$/, 60_000],
  [/^min(ute)?s?$/i, 60_000],
  [/^h((ou)?rs?)?$/i, 3_600_000],
  [/^d(ays?)?$/i, DAY_MS],
  [/^w(eeks?)?$/i, 7 * DAY_MS],
];

function durationMs(text: string): number | undefined {
  const part = /(\d{1,9}(?:\.\d{1,9})?)\s*([a-z]+)\s*/giy;
  const source = text.trim();
  if (source === "" || source.replace(part, "") !== "") return undefined;
  let total = 0;
  for (const [, count, name = ""] of source.matchAll(part)) {
    const unit = UNITS.find(([pattern]) => pattern.test(name));
    if (unit === undefined) return undefined;
    total += Number(count) * unit[1];
  }
  return Math.round(total);
}

function parseTime(text: string, asked: Asked, direction: Direction): number {
  const source = text.trim().replace(/\s+/g, " ");
  const at =
    namedTime(source, asked) ??
    relativeTime(source, asked, direction) ??
    timeOfDay(source, asked, direction);
  if (at !== undefined) return at;
  const read = calendarTime(source, asked.reader);
  if (read.ok) return read.value;
  throw badInput(
    "usage.instant",
    `${asked.option}: "${text}" is not a valid time: ${read.reason}`,
    "for example now, 1h30m, 18:00, yesterday, 2026-10-25 or 2026-10-25T02:30:00+02:00",
  );
}

function namedTime(text: string, { now, reader }: Asked): number | undefined {
  const word = text.toLowerCase();
  if (word === "now") return now;
  const index = ["yesterday", "today", "tomorrow"].indexOf(word);
  if (index < 0) return undefined;
  const today = Math.floor((now + offsetMs(now, reader)) / DAY_MS);
  return startOfDay((today + index - 1) * DAY_MS, reader);
}

/** `2h`, `in 2h` or `2h ago`. */
function relativeTime(text: string, asked: Asked, direction: Direction): number | undefined {
  const duration = text.replace(/^in | ago$/i, "");
  if (durationMs(duration) === undefined) return undefined;
  const isPast = duration === text ? direction === "past" : text.startsWith(duration);
  return asked.now + parseSeconds(duration, asked) * (isPast ? -1000 : 1000);
}

/** The last or next `18:00`, `18:00:30` or `18:00:30 +02:00`. */
function timeOfDay(text: string, { now, reader }: Asked, direction: Direction): number | undefined {
  const withOffset = parseWithOffset(`1970-01-01 ${text}`);
  const read = withOffset.ok ? withOffset : parseWithOffset(`1970-01-01 ${text}Z`);
  if (!read.ok || !/^\d\d?:/.test(text)) return undefined;
  const time = new Date(read.value);
  const daily = parseCron(`${time.getUTCMinutes()} ${time.getUTCHours()} * * *`);
  const restMs = time.getUTCSeconds() * 1000 + time.getUTCMilliseconds();
  const zoned = withOffset.ok ? {} : reader;
  const minute =
    direction === "past"
      ? previousOccurrence(daily, now - restMs + 1, zoned)
      : nextOccurrence(daily, now - restMs, zoned);
  return minute === undefined ? undefined : minute + restMs;
}

/** A date, with or without a time and an offset. A local time must occur exactly once. */
function calendarTime(text: string, reader: Clockface | undefined): ParsedInstant {
  // Mesh prints the local time in parentheses after the time in UTC.
  const source = text.replace(/(?<=Z) \([^()]*\)$/, "");
  if (/(?:z|gmt|utc|[+-]\d\d:\d\d|[:\s].*[+-]\d{4})$/i.test(source)) return parseWithOffset(source);
  const wall = parseWithOffset(`${source} Z`);
  if (!wall.ok) return wall;
  if (!source.includes(":")) return { ok: true, value: startOfDay(wall.value, reader) };
  const [value, second] = instantsShowing(wall.value, reader);
  if (value !== undefined && second === undefined) return { ok: true, value };
  const change = value === undefined ? "skips" : "repeats";
  return { ok: false, reason: `${reader?.timeZone} ${change} that time; add a UTC offset` };
}

/** Midnight, or the clock change on a day without one. */
function startOfDay(wall: number, reader: Clockface | undefined): number {
  return instantsShowing(wall, reader)[0] ?? wall - offsetMs(wall - DAY_MS, reader);
}

/** The instants, in order, at which the reader's clock shows what a UTC clock shows at `wall`. */
function instantsShowing(wall: number, reader: Clockface | undefined): readonly number[] {
  const candidates = [-DAY_MS, DAY_MS].map((shift) => wall - offsetMs(wall + shift, reader));
  return [...new Set(candidates)].filter((at) => at + offsetMs(at, reader) === wall);
}

/** A whole number within bounds, as an option's value; `usual` is the one that help names. */
export function parseCount(
  text: string,
  {
    option,
    least,
    most,
    usual = Math.min(most, Math.max(least, 5)),
  }: { option: string; least: number; most: number; usual?: number },
): number {
  const value = /^\d{1,9}$/.test(text) ? Number(text) : Number.NaN;
  if (value >= least && value <= most) return value;
  throw badInput(
    "usage.number",
    `${option}: "${text}" is not an integer from ${least} to ${most}`,
    `for example ${option} ${usual}`,
  );
}

/** The name of a time zone that the zone data has. */
export function parseZone(text: string, { zones }: { readonly zones: ZoneSource }): string {
  const read = admitTimeZone(text, { zones });
  if (read.ok) return read.value;
  const frames = read.diagnostics.map((one) => formatDiagnostic(one, text));
  throw badText(read.diagnostics, frames);
}
