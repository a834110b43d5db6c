import { argumentRangeError, argumentTypeError, type Instant, quote } from "@mesh/input";
import type { Zoned } from "../search/occurrences.ts";
import { offsetSecondsAt, zoneIn } from "../zones/zone.ts";
import { DAY_MS, type Timing } from "./timing.ts";

/** Which of `everyWeeks` and `everyDays` the timing sets, or `undefined` for neither. */
export function cycleFieldOf(timing: Timing): "everyWeeks" | "everyDays" | undefined {
  if (timing.everyWeeks !== undefined) return "everyWeeks";
  return timing.everyDays === undefined ? undefined : "everyDays";
}

/**
 * Returns a test of whether `everyWeeks` or `everyDays` selects a local day (in days since
 * 1970-01-01), or `undefined` if neither is set. The first week is the local date of `start` and
 * the six days after it.
 */
export function cycleOf(
  timing: Timing,
  start: Instant | undefined,
  zoned: Zoned,
): ((day: number) => boolean) | undefined {
  const field = cycleFieldOf(timing);
  if (field === undefined) return undefined;
  const count = timing[field] as number;
  if (!Number.isInteger(count) || count < 1) {
    throw argumentRangeError(`${field} must be a positive integer, found ${quote(count)}`);
  }
  if (timing.everySeconds !== undefined || (timing.everyWeeks && timing.everyDays !== undefined)) {
    throw argumentTypeError("timing must have only one of everySeconds, everyDays and everyWeeks");
  }
  if (start === undefined) throw argumentTypeError(`${field} needs startAt, from which it counts`);
  const firstDay = Math.floor((start + offsetSecondsAt(zoneIn(zoned), start) * 1000) / DAY_MS);
  const unitDays = field === "everyWeeks" ? 7 : 1;
  return (day) => Math.floor((day - firstDay) / unitDays) % count === 0;
}
