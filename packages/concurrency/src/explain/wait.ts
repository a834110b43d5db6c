import { checkList, checkObject, checkString, checkTimes, type Instant } from "@mesh/input";
import type { ConcurrencyPolicy } from "../model/spec.ts";
import { MINUTE } from "../model/window.ts";
import { formatDuration, formatUtc, LATE_MS } from "./time.ts";

/** A run with the instants that say whether it waited for something. */
export interface RunTimes {
  readonly id: string;
  /** The occurrence. */
  readonly dueAt: Instant;
  readonly createdAt: Instant;
  /** When its turn came, if it had to wait for that. */
  readonly turnAt?: Instant | undefined;
  /** Under `Skip`: the backfill, rerun or retry behind which its occurrence was held. */
  readonly delayedBy?: string | undefined;
  readonly startedAt?: Instant | undefined;
  readonly endedAt?: Instant | undefined;
}

/**
 * When a run was due, created and started, and what it waited for in between. `undefined` if it did
 * not wait. `others` are runs of the same schedule, and `pause` is a time in which all schedules
 * were paused. Instants are in UTC.
 *
 * @example
 * explainWait(run, { policy: "Queue", others: [earlier] });
 */
export function explainWait(
  run: RunTimes,
  facts: {
    readonly policy?: ConcurrencyPolicy | undefined;
    readonly others?: readonly RunTimes[] | undefined;
    readonly pause?: { readonly since: Instant; readonly until: Instant } | undefined;
  } = {},
): string | undefined {
  const { dueAt, createdAt, startedAt } = checkTimes(
    run,
    "run",
    ["dueAt", "createdAt"],
    ["startedAt"],
  );
  const { others = [], pause } = checkObject(facts, "facts");
  for (const [i, other] of checkList(others, "others").entries()) {
    checkTimes(other, `others[${i}]`, [], ["endedAt"]);
    checkString(other.id, `others[${i}].id`);
  }
  if (pause !== undefined) checkTimes(pause, "pause", ["since", "until"]);
  const isLate = createdAt - dueAt >= LATE_MS;
  const wasWaiting = startedAt !== undefined && startedAt - createdAt >= LATE_MS;
  if (!isLate && !wasWaiting) return undefined;
  const why = isLate ? ` (${explainHold(run, facts)})` : "";
  const ahead = lastToEnd(others, createdAt, run.turnAt ?? -Infinity);
  const cause = ahead ? `in its turn after ${ahead.id}` : "once a worker or node took it";
  const queueTime = wasWaiting ? ` (${formatDuration(startedAt - createdAt)} later, ${cause})` : "";
  const begun =
    startedAt === undefined ? "not begun yet" : `begun at ${secondOf(startedAt)}${queueTime}`;
  return `due at ${secondOf(dueAt)}, created at ${secondOf(createdAt)}${why}, ${begun}`;
}

/** How long after `dueAt` a run was created, and why: a pause, an active run, or no decision. */
function explainHold(
  { dueAt, createdAt, delayedBy }: RunTimes,
  { policy = "Allow", others = [], pause }: NonNullable<Parameters<typeof explainWait>[1]>,
): string {
  const isIn = (at: Instant): boolean => dueAt < at && at <= createdAt;
  const holds = delayedBy !== undefined || ["Forbid", "Queue", "Supersede"].includes(policy);
  const last = holds ? lastToEnd(others, dueAt + 1, createdAt) : undefined;
  const causes = [
    ...(pause !== undefined && pause.since <= (last?.endedAt ?? dueAt) && isIn(pause.until)
      ? [`all schedules were paused until ${secondOf(pause.until)}`]
      : []),
    ...(last === undefined
      ? []
      : [`${last.id} was active until ${secondOf(last.endedAt as Instant)}`]),
    ...(delayedBy === undefined || delayedBy === last?.id ? [] : [`${delayedBy} went first`]),
  ];
  const later = `${formatDuration(createdAt - dueAt)} later`;
  if (causes.length === 0) return `${later}, as nothing decided it before`;
  const freeAt = Math.max(last?.endedAt ?? dueAt, pause && isIn(pause.until) ? pause.until : dueAt);
  const restMs = createdAt - freeAt;
  const rest = restMs < MINUTE ? [] : [`it then waited ${formatDuration(restMs)} more`];
  return `${later}, because ${[...causes, ...rest].join(", and ")}`;
}

/** Of the runs that ended between two instants, both included, the one that ended last. */
const lastToEnd = (runs: readonly RunTimes[], from: Instant, to: Instant): RunTimes | undefined =>
  runs
    .filter(({ endedAt = Infinity }) => from <= endedAt && endedAt <= to)
    .sort((a, b) => (b.endedAt as Instant) - (a.endedAt as Instant))[0];

const secondOf = (at: Instant): string => formatUtc(at - (at % 1000));
