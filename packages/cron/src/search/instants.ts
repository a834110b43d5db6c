import { argumentRangeError, type Instant } from "@mesh/input";
import type { Bits } from "../model/bits.ts";
import type { Zone } from "../zones/zone.ts";
import { nextOnce, previousOnce } from "./once.ts";
import { nextMinute, previousMinute } from "./zoned.ts";

// Turns matching minutes into instants: chooses the search that fits the `dst` option, and applies
// the seconds and years of a dialect.

export const MINUTE = 60_000;

export type ClockRule = "Literal" | "Once";

/**
 * The effective `dst` setting: the option, or else the dialect's default. It is always `Literal`
 * for an expression with `*` in its minute or hour field.
 */
export const clockRule = (bits: Bits, dst: string | undefined): ClockRule =>
  dst === undefined && bits.extension === undefined ? "Literal" : chosenRule(bits, dst);

function chosenRule({ fixedTime, extension }: Bits, dst: string | undefined): ClockRule {
  if (dst !== undefined && dst !== "Literal" && dst !== "Once") {
    throw argumentRangeError('dst must be "Literal" or "Once"');
  }
  return (fixedTime && (dst ?? extension?.schedule.dst)) || "Literal";
}

/** The first occurrence later than `after`, up to the minute `last`, else `Infinity`. */
export function nextInstant(
  bits: Bits,
  zone: Zone,
  rule: ClockRule,
  after: Instant,
  last: number,
): Instant {
  const { extension } = bits;
  const from = Math.floor((after - (extension?.offsets.at(-1) ?? 0)) / MINUTE) + 1;
  if (!extension) return nextMatch(bits, zone, rule, from, last) * MINUTE;
  const through = Math.min(last, extension.through);
  const minute = nextMatch(bits, zone, rule, Math.max(from, extension.from), through);
  return firstAfter(minute * MINUTE, extension.offsets, after);
}

/** The first matching minute from `from` up to and including `through`, else `Infinity`. */
export function nextMatch(
  bits: Bits,
  zone: Zone,
  rule: ClockRule,
  from: number,
  through: number,
): number {
  if (!bits.possible) return Infinity;
  return rule === "Literal"
    ? nextMinute(bits, zone, from, through)
    : nextOnce(bits, zone, from, through);
}

/** The last occurrence earlier than `before`, back to the minute `last`, else `-Infinity`. */
export function previousInstant(
  bits: Bits,
  zone: Zone,
  rule: ClockRule,
  before: Instant,
  last: number,
): Instant {
  const { possible, extension } = bits;
  if (!possible) return -Infinity;
  let from = Math.ceil((before - (extension?.offsets[0] ?? 0)) / MINUTE) - 1;
  let through = last;
  if (extension) {
    from = Math.min(from, extension.through);
    through = Math.max(through, extension.from);
  }
  const at =
    (rule === "Literal"
      ? previousMinute(bits, zone, from, through)
      : previousOnce(bits, zone, from, through)) * MINUTE;
  return extension ? lastBefore(at, extension.offsets, before) : at;
}

// `firstAfter` and `lastBefore` are not inlined, because their closures would make every search
// allocate memory, even one without a dialect.
const firstAfter = (minuteAt: Instant, offsets: readonly number[], after: Instant): Instant =>
  minuteAt + (offsets.find((offset) => minuteAt + offset > after) as number);

const lastBefore = (minuteAt: Instant, offsets: readonly number[], before: Instant): Instant =>
  minuteAt + (offsets.findLast((offset) => minuteAt + offset < before) as number);
