// An edit changes only the future. The occurrences that are due and undecided move into the state's
// `backlog`, with the spec that they came due under, and are then decided like any others.
// The edit cannot decide them itself, because a policy may hold them, or the schedule may be
// suspended.

import { timetable, type ZoneSource } from "@mesh/cron";
import type { Instant } from "@mesh/input";
import type { Interval } from "../model/interval.ts";
import { baseOf, type Period, type ScheduleState, spreadOffsetMs } from "../model/state.ts";
import { intervalOf, MINUTE, openWindow, periodsOf } from "../model/window.ts";

/** A removed schedule that returns within this time catches up, as after an outage. */
export const DEPLOY_MS: number = 15 * MINUTE;

/** The instants later than `after`, up to and including `through`. */
type Span = Pick<Period, "after" | "through">;

/** A schedule, and the occurrences that it will not start. */
interface Shortened {
  readonly schedule: ScheduleState;
  readonly passedOver?: Interval;
}

/** The schedule with what is due by `now` in its backlog, so that another timing can follow. */
export function closeTiming(
  state: ScheduleState,
  { now, zones }: { readonly now: Instant; readonly zones: ZoneSource | undefined },
): ScheduleState {
  const through = Math.max(now, baseOf(state), state.effectiveFrom ?? now);
  return withBacklog(state, undecidedIn(state, { after: -Infinity, through }, zones), through);
}

/** The schedule with a record of what has come due, which a longer spread would delay again. */
export function closeSpread(state: ScheduleState, now: Instant): ScheduleState {
  const lastActiveAt = state.spec.suspended ? state.suspendedAt : now;
  if (lastActiveAt === undefined) return state;
  const through = lastActiveAt - spreadOffsetMs(state);
  return { ...state, dueThrough: Math.max(state.dueThrough ?? through, through) };
}

/**
 * The schedule without the occurrences that came due after `since`, up to `now`. Earlier ones stay
 * due. With `spreadSeconds`, an occurrence comes due at its delayed start.
 */
export function passOver(
  state: ScheduleState,
  { since, now, zones }: { since: Instant; now: Instant; zones: ZoneSource | undefined },
): Shortened {
  const offsetMs = spreadOffsetMs(state);
  const from = Math.min(since, now);
  const wasDue = Math.min(state.dueThrough ?? -Infinity, from);
  const after = Math.max(from - offsetMs, wasDue, baseOf(state));
  const through = Math.max(now - offsetMs, after);
  const effectiveFrom = Math.max(state.effectiveFrom ?? through, through);
  const earlier = undecidedIn(state, { after: -Infinity, through: after }, zones);
  const later = undecidedIn(state, { after: through, through: effectiveFrom }, zones);
  // `heldAt` and `passedOver` belong to the run of an earlier occurrence.
  const { heldAt: _, passedOver: __, ...rest } = state;
  const schedule = withBacklog(
    earlier.length > 0 ? state : rest,
    [...earlier, ...later],
    effectiveFrom,
  );
  const passedOver = intervalOf(openWindow(state, zones), after, through);
  return passedOver === undefined ? { schedule } : { schedule, passedOver };
}

/**
 * A removed schedule that returns. It does not run its absence, unless that was at most 15 minutes
 * long, as in a deploy.
 */
export function skipAbsence(
  state: ScheduleState,
  { removedAt, now, zones }: { removedAt: Instant; now: Instant; zones: ZoneSource | undefined },
): Shortened {
  if (now - removedAt <= DEPLOY_MS) return { schedule: state };
  return passOver(state, { since: removedAt, now, zones });
}

/** The schedule whose own spec applies after `effectiveFrom`, and `backlog` before it. */
export function withBacklog(
  { backlog: _, ...state }: ScheduleState,
  backlog: readonly Period[],
  effectiveFrom: Instant,
): ScheduleState {
  return { ...state, effectiveFrom, ...(backlog.length > 0 && { backlog }) };
}

/** The undecided occurrences in a span, as periods that each end with their last occurrence. */
function undecidedIn(
  state: ScheduleState,
  span: Span,
  zones: ZoneSource | undefined,
): readonly Period[] {
  return periodsOf(state).flatMap(({ spec, ...period }) => {
    const after = Math.max(period.after, span.after);
    const end = Math.min(period.through, span.through);
    const through = after < end ? timetable(spec, { zones }).last(after, end) : undefined;
    return through === undefined ? [] : { after, through, spec };
  });
}
