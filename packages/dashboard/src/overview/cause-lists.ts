import type { BacklogCause, HandlerOverview } from "@mesh/views";
import type { JobFilter } from "../api/job-filter.ts";
import { groupFilter, groupKey } from "./groups.ts";
import { isShared } from "./queues.ts";

// The Job list selects by what a Job's own record tells. It cannot tell apart the limits and pauses
// that hold back due Jobs, so the list of a cause may contain the Jobs of other causes too.

/** The narrowest Job list that contains all Jobs of a cause. */
export interface CauseList {
  readonly filter: JobFilter;
  /** Whether the list contains no other Job. */
  readonly isExact: boolean;
}

/** `handlers` are those whose backlog the cause is a part of. */
export function listOfCause(cause: BacklogCause, handlers: readonly HandlerOverview[]): CauseList {
  const { scope, listed } = scopeOf(cause, handlers);
  const states = new Set(
    listed.filter((one) => hasReason(one, cause)).flatMap((one) => statesOf(cause, one)),
  );
  const [waiting = ANY] = states.size === 1 ? states : [];
  const most = sum(listed.map((handler) => mostListed(handler, cause, waiting)));
  const hasWaiting = listed.some(({ backlog }) => backlog.waiting > 0);
  const state = waiting === ANY ? queuedFilter(hasWaiting) : { waiting };
  return {
    filter: { status: "pending", ...scope, ...groupFilter(cause.group), ...state },
    isExact: most === cause.count,
  };
}

/** Leaves out the waiting Jobs. Without any, the status is enough, and the list has a total. */
export const queuedFilter = (hasWaiting: boolean): JobFilter =>
  hasWaiting ? { waiting: ANY } : {};

/** The value of `waiting` that selects queued Jobs in any state. */
const ANY = "queued";

/** These lie in the Job itself. The other reasons hold back Jobs that are due. */
const OWN_REASONS = ["delayed", "backoff", "debounced", "dependency"];

const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b, 0);

const hasReason = ({ backlog }: HandlerOverview, { reason }: BacklogCause): boolean =>
  backlog.causes.some((one) => one.reason === reason);

/** The handler or shared queue that has all Jobs of the cause, if there is one. */
function scopeOf(
  cause: BacklogCause,
  handlers: readonly HandlerOverview[],
): { readonly scope: JobFilter; readonly listed: readonly HandlerOverview[] } {
  const { work, mainWork, reason, group, count } = cause;
  if (work !== undefined) {
    return { scope: { work }, listed: handlers.filter((one) => one.work === work) };
  }
  const queue = handlers.find((one) => one.work === mainWork && isShared(one))?.queue.name;
  const inQueue = handlers.filter((one) => one.queue.name === queue);
  const alike = inQueue
    .flatMap(({ backlog }) => backlog.causes)
    .filter((one) => one.reason === reason && groupKey(one.group) === groupKey(group));
  return sum(alike.map((one) => one.count)) === count
    ? { scope: { queue }, listed: inQueue }
    : { scope: {}, listed: handlers };
}

/** The values of `waiting` that may select a handler's Jobs with this cause. */
function statesOf({ reason, group }: BacklogCause, { counts, backlog }: HandlerOverview): string[] {
  if (reason === "unknown") return [...OWN_REASONS, "due"];
  // No value of its own selects a run that waits for another run of its schedule.
  if (reason === "ordered" && group === undefined) return [ANY, "due"];
  // A debounced Job whose time has come still waits for an unfinished Job with its key.
  if (reason === "debounced" && (counts.running > 0 || backlog.causes.length > 1)) {
    return [reason, "due"];
  }
  return [OWN_REASONS.includes(reason) ? reason : "due"];
}

/** An upper bound on a handler's Jobs in the list of a cause. */
function mostListed(handler: HandlerOverview, { group }: BacklogCause, waiting: string): number {
  const key = groupKey(group);
  const causes = handler.backlog.causes
    .filter(({ reason }) => reason !== "snoozed")
    .filter((one) => waiting === ANY || statesOf(one, handler).includes(waiting))
    .filter((one) => group === undefined || groupKey(one.group ?? group) === key);
  const load = handler.groups.find((one) => groupKey(one.group) === key);
  // Only a handler with fewer groups than the table holds is known to have none of this one.
  const absent = group && handler.groups.length < LISTED_GROUPS ? 0 : Infinity;
  return Math.min(
    sum(causes.map(({ count }) => count)),
    load ? load.queued - load.waiting : absent,
  );
}

/** How many of a handler's groups the overview lists at most. */
const LISTED_GROUPS = 10;
