// A program that computes `startAt` from the clock passes a later one with each deploy. Applying it
// would restart an interval or a cycle each time, or postpone the first run for ever.

import { timetable, type ZoneSource } from "@mesh/cron";
import { type Diagnostic, type Instant, problem } from "@mesh/input";
import type { ScheduleSpec } from "../model/spec.ts";
import type { ScheduleState, StartOrigin } from "../model/state.ts";
import { MINUTE } from "../model/window.ts";
import { ScheduleSpecError } from "../parse/errors.ts";

/** The bounds on how much the time between a program's start and its edit varies. */
const JITTER_MS = { min: 2_000, max: 5 * MINUTE };
/** The largest unit to which a program rounds the time, as in "tomorrow at midnight". */
const ROUNDING_MS = 1440 * MINUTE;
/** How many upcoming occurrences show whether two starts differ: a week of a daily cycle. */
const COMPARED = 8;

const RECURRENCE = ["schedule", "everySeconds", "everyWeeks", "everyDays"] as const;

/** The spec to store, with the origin of its `startAt`. */
interface Start {
  readonly spec: ScheduleSpec;
  readonly start: StartOrigin | undefined;
  readonly warnings: readonly Diagnostic[];
}

/**
 * Decides whether an edit's `startAt` applies. One that has moved exactly as far as the clock keeps
 * its stored value. One that has moved about as far may be deliberate, so it applies once, and is
 * refused with a `ScheduleSpecError` the next time. Any other is a new start.
 */
export function decideStartAt(
  { spec: before, start, createdAt }: ScheduleState,
  spec: ScheduleSpec,
  { now, zones }: { readonly now: Instant; readonly zones: ZoneSource | undefined },
): Start {
  const { startAt } = before;
  if (startAt === spec.startAt) return { spec, start, warnings: [] };
  const isSame = RECURRENCE.every((field) => before[field] === spec[field]);
  const givenAt = Date.parse(spec.startAt ?? "");
  const movedMs = givenAt - Date.parse(startAt ?? "");
  const deliberate = { spec, start: { setAt: now }, warnings: [] };
  if (!isSame || !(movedMs > 0)) return deliberate;

  const { setAt = createdAt, ignoredAt = -Infinity } = start ?? {};
  const elapsedMs = now - setAt;
  const driftMs = Math.abs(movedMs - elapsedMs);
  const kept = { ...spec, startAt };
  const help = `set startAt to ${startAt}; to start anew, remove the schedule and apply it again`;
  const jitterMs = Math.min(Math.max(elapsedMs / 10, JITTER_MS.min), JITTER_MS.max);
  // A process may compute the value once, and apply it again later.
  const isRepeated = Math.abs(givenAt - ignoredAt) <= jitterMs;
  if (isRepeated || driftMs <= jitterMs) {
    const message = `startAt moves with the clock, so the schedule keeps its start at ${startAt}`;
    const warning = problem("timing.start-kept", "/startAt", message, { help });
    const origin = isRepeated ? start : { ...start, setAt, ignoredAt: givenAt };
    return { spec: kept, start: origin, warnings: [{ ...warning, severity: "warning" }] };
  }
  if (driftMs >= ROUNDING_MS || movedMs > 2 * elapsedMs) return deliberate;
  const upcoming = (one: ScheduleSpec): string =>
    timetable(one, { zones }).between(now, Date.UTC(9999, 0), COMPARED).join();
  if (upcoming(kept) === upcoming(spec)) return { ...deliberate, start: { ...start, setAt: now } };
  if (!start?.hasMoved) return { ...deliberate, start: { setAt: now, hasMoved: true } };
  const message = "startAt has again moved with the clock, which would lose or add runs";
  throw new ScheduleSpecError([
    problem("timing.start-moves", "/startAt", message, { found: `${spec.startAt}`, help }),
  ]);
}
