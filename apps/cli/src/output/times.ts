import type { Timing, ZoneSource } from "@mesh/cron";
import { isTimeZone, localTime } from "@mesh/cron";
import { isInstant } from "@mesh/input";
import { formatDuration } from "@mesh/views";
import { formatInTimeZone } from "date-fns-tz";

/** A time zone, and the zone data that defines it. */
export interface Clockface {
  readonly timeZone: string;
  readonly zones: ZoneSource;
}

/** `2026-10-25T00:30:00Z`, the second that `at` lies in. */
export function utcText(at: number): string {
  return `${new Date(at).toISOString().slice(0, -5)}Z`;
}

/**
 * `Sun 2026-10-25 02:30:00 +02:00`: wall clock and offset, always both, because a wall clock
 * alone cannot tell the two halves of a repeated hour apart (C8).
 * The offset comes from the zone data in use (C7a); date-fns-tz only writes it down.
 */
export function localText(at: number, { timeZone, zones }: Clockface): string {
  const { local, offset } = localTime(at, { timeZone, zones });
  if (!wholeMinutes.test(offset)) return `${local.replace("T", " ")} ${offset}`;
  return formatInTimeZone(at, offset, "EEE yyyy-MM-dd HH:mm:ss xxx");
}

/** The instant in UTC and, in brackets, on the reader's clock if that shows another time. */
export function bothTexts(at: number, reader: Clockface): string {
  return reader.timeZone === "UTC" ? utcText(at) : `${utcText(at)} (${localText(at, reader)})`;
}

/** `02:30:00 +02:00`: the time of day, for lines that follow one another within minutes. */
export function clockText(at: number, { timeZone, zones }: Clockface): string {
  const { local, offset } = localTime(at, { timeZone, zones });
  if (!wholeMinutes.test(offset)) return `${local.slice(11)} ${offset}`;
  return formatInTimeZone(at, offset, "HH:mm:ss xxx");
}

/**
 * A stored timing, whose bounds are in UTC, with them in its own time zone. The local date of
 * `startAt` is the one from which a cycle counts.
 */
export function withLocalBounds<T extends Timing>(timing: T): T {
  const { timezone: timeZone = "UTC" } = timing;
  if (timeZone === "UTC" || !isTimeZone(timeZone)) return timing;
  const localBound = (bound: string | undefined): string | undefined => {
    if (bound === undefined) return undefined;
    const { local, offset } = localTime(Date.parse(bound), { timeZone });
    const seconds = bound.slice(16, -1).replace(/(:00)?\.000$/, "");
    return wholeMinutes.test(offset) ? local + seconds + offset : bound;
  };
  return { ...timing, startAt: localBound(timing.startAt), endAt: localBound(timing.endAt) };
}

/** Offsets before the standard zones may hold seconds, which date-fns-tz does not read. */
const wholeMinutes = /^[+-]\d{2}:\d{2}$/;

/**
 * `localText` and, in a repeated hour, which half the instant lies in. It does without date-fns-tz,
 * whose import loads `Intl` and would add a quarter to the run time of `mesh cron next`.
 */
export function occurrenceText(at: number, face: Clockface): string {
  const { local, offset, fold } = localTime(at, face);
  const wall = new Date(at + offsetMs(at, face));
  const [weekday, , , , time] = wall.toUTCString().split(/,? /);
  const text = `${weekday} ${local.slice(0, 10)} ${time} ${offset}`;
  return fold === undefined ? text : `${text} ${fold} time round`;
}

/** The offset of the reader's clock from UTC at `at`. */
export function offsetMs(at: number, reader: Clockface | undefined): number {
  if (reader === undefined || !isInstant(at)) return 0;
  const { offset } = localTime(at, reader);
  const [hours = 0, minutes = 0, seconds = 0] = offset.slice(1).split(":").map(Number);
  return (hours * 3600 + minutes * 60 + seconds) * (offset.startsWith("-") ? -1000 : 1000);
}

/** How far `at` lies from `now`: `in 42s`, `3m 20s ago`, `now`. */
export function fromNow(at: number, now: number): string {
  const away = at - now;
  if (Math.abs(away) < 1000) return "now";
  return away > 0 ? `in ${formatDuration(away)}` : `${formatDuration(-away)} ago`;
}
