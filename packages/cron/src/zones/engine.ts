import type { Instant } from "@mesh/input";
import { PERIOD_START } from "../model/calendar.ts";
import { withArgumentChecks, type ZoneOffset, type ZoneSource } from "./source.ts";

/** The engine's zone data. All calls without `zones` share it. */
export const ENGINE: ZoneSource = {
  version: "engine",
  zoneNames: () => Intl.supportedValuesOf("timeZone"),
  findZone,
  zoneOffsets: (name, { from, through }) => scanOffsets(formatterOf(name), from, through),
};

/**
 * The time zone data of the JavaScript engine (`Intl`), which is the default source. `version` is
 * the release of that data, by default `engine`, because no standard call returns the release. In
 * Node.js, pass `process.versions.tz`.
 */
export function engineZones(options?: { readonly version?: string | undefined }): ZoneSource {
  return withArgumentChecks({ ...ENGINE, version: options?.version ?? ENGINE.version });
}

// The scan reads one offset per stride. It would miss two changes within one stride if the second
// undoes the first. The closest such changes in the tz database (2026f, up to 2100) are 3.99 days
// apart (Freetown, 1939); from 1970 on they are 6.96 days apart (Brazil in 2000, Ojinaga in 2022,
// Gaza in 2040). From 2100 on there are only yearly rules, whose changes are months apart.
const STRIDE_SECONDS = 3 * 86_400;
const LATE_SECONDS = PERIOD_START * 60;
const LATE_STRIDE_SECONDS = 28 * 86_400;

function scanOffsets(formatter: Intl.DateTimeFormat, from: Instant, through: Instant) {
  let second = Math.ceil(from / 1000);
  const last = Math.floor(through / 1000);
  let offsetSeconds = offsetAt(formatter, second);
  const changes: ZoneOffset[] = [{ at: from, offsetSeconds }];
  while (second < last) {
    const stride = second < LATE_SECONDS ? STRIDE_SECONDS : LATE_STRIDE_SECONDS;
    const probe = Math.min(second + stride, last);
    if (offsetAt(formatter, probe) === offsetSeconds) {
      second = probe;
      continue;
    }
    second = firstChange(formatter, second, probe, offsetSeconds);
    offsetSeconds = offsetAt(formatter, second);
    changes.push({ at: second * 1000, offsetSeconds });
  }
  return changes;
}

/**
 * The first second after `before`, up to and including `after`, whose offset is not
 * `offsetSeconds`. A binary search finds it.
 */
function firstChange(
  formatter: Intl.DateTimeFormat,
  before: number,
  after: number,
  offsetSeconds: number,
): number {
  let low = before;
  let high = after;
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (offsetAt(formatter, middle) === offsetSeconds) low = middle;
    else high = middle;
  }
  return high;
}

const PLUS = 43;

/** The offset in seconds, read from a string such as `1/1/1970, GMT-00:44:30` or `…, GMT`. */
function offsetAt(formatter: Intl.DateTimeFormat, second: number): number {
  const text = formatter.format(second * 1000);
  const sign = text.lastIndexOf("GMT") + 3;
  if (sign === text.length) return 0;
  const part = (at: number) => (text.charCodeAt(at) - 48) * 10 + text.charCodeAt(at + 1) - 48;
  const seconds =
    part(sign + 1) * 3600 + part(sign + 4) * 60 + (text.length > sign + 6 ? part(sign + 7) : 0);
  return text.charCodeAt(sign) === PLUS ? seconds : -seconds;
}

// A formatter takes tens of kilobytes of memory and a tenth of a millisecond to create. The offsets
// that were read with it are stored elsewhere (`zone.ts`), so only a few formatters are kept.
const MAX_FORMATTERS = 16;
const formatters = new Map<string, Intl.DateTimeFormat>();

function formatterOf(name: string): Intl.DateTimeFormat {
  let formatter = formatters.get(name);
  if (formatter === undefined) {
    formatter = new Intl.DateTimeFormat("en-US", {
      timeZone: name,
      hour: "numeric",
      timeZoneName: "longOffset",
    });
    if (formatters.size >= MAX_FORMATTERS) {
      formatters.delete(formatters.keys().next().value as string);
    }
    formatters.set(name, formatter);
  }
  return formatter;
}

function findZone(name: string): string | undefined {
  try {
    const found = formatterOf(name).resolvedOptions().timeZone;
    return found.toLowerCase() === name.toLowerCase() ? found : name;
  } catch {
    return undefined;
  }
}
