import { type Timetable, timetable, type ZoneSource } from "@mesh/cron";
import { checkInstant, type Instant } from "@mesh/input";
import { type ScheduleState, spreadOffsetMs } from "../model/state.ts";
import { MINUTE } from "../model/window.ts";

/**
 * A run is overdue this many occurrences after the next one was due. `MIN_TOLERANCE_MS` and
 * `MAX_TOLERANCE_MS` bound that time.
 */
const TOLERATED_OCCURRENCES = 5;
const MIN_TOLERANCE_MS = 5 * MINUTE;
const MAX_TOLERANCE_MS = 60 * MINUTE;
/** A run for which other runs wait has a successor at most this long after its start. */
const MAX_TURN_MS = 1440 * MINUTE;

/**
 * The instant from which an active run of a schedule counts as taking too long, under any policy.
 * The first occurrence after `startedAt` is the run's successor. The result is five occurrences
 * after the successor, but at least 5 and at most 60 minutes after it. With `deadlineAt`, the
 * result is at least 5 minutes after that deadline.
 *
 * With `isAwaited`, other runs wait, so the successor is at most a day after the start.
 * With `isSkipping`, long runs are what the policy is for, so the tolerance is always 60 minutes.
 * Suspension and `endAt` are ignored. `undefined` if the run has no successor.
 *
 * @example
 * overrunAt(schedule, { startedAt: now });
 */
export function overrunAt(
  state: ScheduleState,
  options: {
    readonly startedAt: Instant;
    readonly deadlineAt?: Instant | undefined;
    readonly isAwaited?: boolean | undefined;
    readonly isSkipping?: boolean | undefined;
    readonly zones?: ZoneSource | undefined;
  },
): Instant | undefined {
  const offsetMs = spreadOffsetMs(state);
  const startedAt = checkInstant(options?.startedAt, "startedAt");
  const { deadlineAt, zones } = options;
  const occurrences = timetable({ ...state.spec, endAt: undefined }, { zones });
  const successorAt = Math.min(
    occurrences.first(startedAt - offsetMs) ?? Infinity,
    options.isAwaited ? startedAt + MAX_TURN_MS : Infinity,
  );
  if (successorAt === Infinity) return undefined;
  const toleratedMs = options.isSkipping ? MAX_TOLERANCE_MS : toleranceMs(occurrences, successorAt);
  const at = successorAt + Math.max(toleratedMs, MIN_TOLERANCE_MS) + offsetMs;
  if (deadlineAt === undefined) return at;
  return Math.max(at, checkInstant(deadlineAt, "deadlineAt") + MIN_TOLERANCE_MS);
}

/** The time from `at` to the fifth occurrence after it, but at most an hour. */
export function toleranceMs(occurrences: Timetable, at: Instant): number {
  const latestAt = at + MAX_TOLERANCE_MS;
  const later = occurrences.between(at, latestAt, TOLERATED_OCCURRENCES);
  return (later[TOLERATED_OCCURRENCES - 1] ?? latestAt) - at;
}
