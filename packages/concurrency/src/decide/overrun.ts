import { timetable, type ZoneSource } from "@mesh/cron";
import { checkInstant, type Instant } from "@mesh/input";
import { type ScheduleState, spreadOffsetMs } from "../model/state.ts";
import { MINUTE } from "../model/window.ts";

/** How many occurrences after its successor a run may outlast, within the next two bounds. */
const TOLERATED_OCCURRENCES = 5;
const MIN_TOLERANCE_MS = 5 * MINUTE;
const MAX_TOLERANCE_MS = 60 * MINUTE;

/**
 * The instant from which an active run has taken too long, under any policy: five occurrences after
 * its successor was due, but 5 to 60 minutes after that. A run with a deadline may take until 5
 * minutes after that. Suspension and `endAt` are ignored; `undefined` if there is no successor.
 *
 * @example
 * overrunAt(schedule, { startedAt: now });
 */
export function overrunAt(
  state: ScheduleState,
  options: {
    readonly startedAt: Instant;
    readonly deadlineAt?: Instant | undefined;
    readonly zones?: ZoneSource | undefined;
  },
): Instant | undefined {
  const offsetMs = spreadOffsetMs(state);
  const startedAt = checkInstant(options?.startedAt, "startedAt");
  const { deadlineAt, zones } = options;
  const occurrences = timetable({ ...state.spec, endAt: undefined }, { zones });
  const successorAt = occurrences.first(startedAt - offsetMs);
  if (successorAt === undefined) return undefined;
  const latestAt = successorAt + MAX_TOLERANCE_MS;
  const later = occurrences.between(successorAt, latestAt, TOLERATED_OCCURRENCES);
  const toleratedAt = later[TOLERATED_OCCURRENCES - 1] ?? latestAt;
  const at = Math.max(toleratedAt, successorAt + MIN_TOLERANCE_MS) + offsetMs;
  if (deadlineAt === undefined) return at;
  return Math.max(at, checkInstant(deadlineAt, "deadlineAt") + MIN_TOLERANCE_MS);
}
