import { timetable, type ZoneSource } from "@mesh/cron";
import { checkInstant, type Instant } from "@mesh/input";
import { type ScheduleState, spreadOffsetMs } from "../model/state.ts";
import { MINUTE } from "../model/window.ts";

/** How many occurrences after its successor a run may outlast, within the next two bounds. */
const TOLERATED_OCCURRENCES = 5;
const MIN_TOLERANCE_MS = 5 * MINUTE;
const MAX_TOLERANCE_MS = 60 * MINUTE;
/** A rare schedule must not wait weeks for its successor. */
const MAX_RUN_MS = 48 * 60 * MINUTE;

/**
 * The instant from which an active run has taken too long, under any policy: five occurrences after
 * its successor was due, but 5 to 60 minutes after that, and 48 hours after its start at most.
 * Suspension and `endAt` are ignored. A run with a deadline may take until 5 minutes after that.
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
): Instant {
  const offsetMs = spreadOffsetMs(state);
  const startedAt = checkInstant(options?.startedAt, "startedAt");
  const { deadlineAt, zones } = options;
  const latestAt = startedAt + MAX_RUN_MS;
  const dueTimes = timetable({ ...state.spec, endAt: undefined }, { zones })
    .between(startedAt - offsetMs, latestAt, TOLERATED_OCCURRENCES + 1)
    .map((at) => at + offsetMs);
  const [successorAt = Infinity] = dueTimes;
  const at = Math.min(
    Math.max(dueTimes[TOLERATED_OCCURRENCES] ?? Infinity, successorAt + MIN_TOLERANCE_MS),
    successorAt + MAX_TOLERANCE_MS,
    latestAt,
  );
  if (deadlineAt === undefined) return at;
  return Math.max(at, checkInstant(deadlineAt, "deadlineAt") + MIN_TOLERANCE_MS);
}
