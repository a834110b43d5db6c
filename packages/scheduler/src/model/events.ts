import { type Decision, explainReason, type Interval, type Outcome } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import type { Transition } from "@mesh/jobs";
import { currentTask, explainJobReason, isTerminalJob, isTerminalTask } from "@mesh/jobs";
import { crashIsolationMs, startWindowMs } from "@mesh/jobs/internal";
import { summarizeError } from "@mesh/views";
import { exitCodeOf } from "../errors/thrown.ts";
import { factsOf, startsOf, type WorkState } from "./job-state.ts";
import { explainCause, isLossMessage } from "./losses.ts";
import type { JobRecord, ScheduleKey, ScheduleRecord } from "./records.ts";
import { scheduleFields, scheduleLabel } from "./schedule.ts";
import type { WorkSpec } from "./spec.ts";
import { describeSnooze } from "./waits.ts";

/** A structured event with a human-readable message. */
export interface SchedulerEvent {
  readonly type:
    | "job.succeeded"
    | "job.retried"
    | "job.reopened"
    | "job.snoozed"
    | "job.blocked"
    | "job.failed"
    | "job.cancelled"
    | "job.notStopping"
    | "job.suspected"
    | "job.problem"
    | "run.created"
    | "run.held"
    | "run.skipped"
    | "run.superseded"
    | "run.expired"
    | "schedule.backfillIncomplete"
    | "schedule.behind"
    | "schedule.blocked"
    | "schedule.clockAhead"
    | "schedule.problem"
    | "schedule.removed"
    | "schedule.replaced"
    | "schedules.suspended"
    | "schedules.resumed"
    | "work.changed"
    | "work.paused"
    | "work.resumed"
    | "work.unknown"
    | "worker.blocked"
    | "worker.stalled"
    | "worker.warning"
    | "store.warning"
    | "store.unreachable"
    | "store.reachable";
  readonly at: Instant;
  readonly message: string;
  /**
   * The stable name of the cause, on `worker.warning`, `store.warning` and `store.unreachable`.
   * A `job.problem` about unread messages has `unreadMessages`.
   */
  readonly code?: string | undefined;
  /** What a handler in this process threw, or the error of the store. Not enumerable. */
  readonly error?: unknown;
  readonly namespace?: string | undefined;
  readonly schedule?: string | undefined;
  /** The key of the schedule. */
  readonly key?: string | undefined;
  readonly jobId?: string | undefined;
  /** Distinguishes Jobs that reused an id. */
  readonly uid?: string | undefined;
  readonly work?: string | undefined;
  /** The affected occurrences. */
  readonly occurrences?: Interval | undefined;
  /** The number of the attempt that ended, counted from 1. */
  readonly attempt?: number | undefined;
  /** A thrown error has 1 unless it has its own `exitCode`. That 1 is not enumerable. */
  readonly exitCode?: number | undefined;
  /** On `job.retried`: false if the Job will fail at its deadline before the backoff ends. */
  readonly willRetry?: boolean | undefined;
  /** The handler's error, or the reason for the Job's status or the occurrence's outcome. */
  readonly reason?: string | undefined;
}

/** An event about one Job. */
export function jobEvent(
  type: SchedulerEvent["type"],
  { namespace, id: jobId, work }: JobRecord,
  { at, message }: Pick<SchedulerEvent, "at" | "message">,
): SchedulerEvent {
  return { type, at, namespace, jobId, work, message };
}

/** An event about one schedule. */
export function scheduleEvent(
  type: SchedulerEvent["type"],
  key: ScheduleKey,
  details: Pick<SchedulerEvent, "at" | "message" | "jobId" | "occurrences">,
): SchedulerEvent {
  return { type, namespace: key.namespace, ...scheduleFields(key), ...details };
}

export function reopenedEvent(record: JobRecord, at: Instant): SchedulerEvent {
  const { uid } = factsOf(record);
  const message = `${record.id} was reopened with a fresh retry budget`;
  return { ...jobEvent("job.reopened", record, { at, message }), ...(uid && { uid }) };
}

/**
 * Sets `error` as a non-enumerable field: it may be circular, and events are logged as JSON. The
 * exit code that stands in for an error without one is not logged either.
 */
export function withError(event: SchedulerEvent, error: unknown): SchedulerEvent {
  if (error === undefined) return event;
  const isStandIn = event.exitCode === 1 && exitCodeOf(error, 0) === 0;
  if (isStandIn) Object.defineProperty(event, "exitCode", { enumerable: false });
  return Object.defineProperty(event, "error", { value: error });
}

/** Includes the attempts that do not count against the retry limit. */
export function countAttempts(state: WorkState): string {
  const { count } = startsOf(state);
  return `${count} attempt${count === 1 ? "" : "s"}`;
}

export const MISSES_DEADLINE = "will fail at its deadline, before another attempt is due";

/** The events of a Job's transition: its end, a retry or a snooze. */
export function jobEvents(
  before: WorkState,
  { state, outcome }: Transition<WorkSpec>,
  at: Instant,
): readonly SchedulerEvent[] {
  if (outcome === "ignored") return [];
  if (state === undefined)
    return isTerminalJob(before.job.status) ? [] : [deletedEvent(before, at)];
  const { job, tasks } = state;
  const { id, namespace, spec } = job;
  const isRetry = tasks.length > before.tasks.length;
  if (job.status === before.job.status && !isRetry) return [];
  const ended = isRetry ? tasks[tasks.length - 2] : currentTask(state);
  const reason =
    ended?.message ?? (ended?.failureReason && explainCause(ended.failureReason, state));
  const attempt = currentTask(state).restartCount + (isRetry ? 0 : 1);
  const exitCode = ended?.exitCode || undefined;
  const facts = { attempt, ...(exitCode ? { exitCode } : {}), ...(reason ? { reason } : {}) };
  const base = { at, namespace, jobId: id, work: spec.work, ...facts };
  const summary =
    reason === undefined ? exitCode && `exit code ${exitCode}` : summarizeError(reason);
  // A handler that its deadline aborts often throws an error that does not say so.
  const hidesDeadline =
    ended?.failureReason === "deadlineExceeded" &&
    job.reason !== "deadlineExceeded" &&
    !String(summary).includes("deadline");
  const deadline = hidesDeadline ? `: ${explainJobReason("deadlineExceeded")}` : "";
  const cause = summary === undefined ? "" : `${deadline}: ${summary}`;
  const attempts = countAttempts(state);
  if (isRetry) {
    const willRetry = startWindowMs(state) > 0;
    const next = willRetry ? `attempt ${attempt + 1} follows` : `and ${MISSES_DEADLINE}`;
    const message = `${id} did not finish, ${next}${cause}`;
    const retried = { ...base, type: "job.retried", willRetry, message } as const;
    if (!willRetry || !isLossMessage(ended?.message) || crashIsolationMs(state) === 0)
      return [retried];
    const suspicion = `${id} (${spec.work}) may have frozen or crashed its worker, and runs apart`;
    return [retried, { ...base, type: "job.suspected", message: suspicion }];
  }
  switch (job.status) {
    case "succeeded":
      return [{ type: "job.succeeded", message: `${id} succeeded after ${attempts}`, ...base }];
    case "failed": {
      const why = job.reason && explainCause(job.reason, state);
      const message = `${id} (${spec.work}) failed, because ${why}${cause}`;
      return [{ ...base, type: "job.failed", message }];
    }
    case "cancelled":
      return [
        {
          ...base,
          type: "job.cancelled",
          message: `${id} was cancelled${stillRuns(state)}${cause}`,
        },
      ];
    case "pending": {
      const { snoozedAt, notBefore = at } = currentTask(state);
      const until = notBefore > at ? notBefore : undefined;
      const message = `${id} is ${describeSnooze(job.snooze, until)}`;
      return snoozedAt === undefined ? [] : [{ ...base, type: "job.snoozed", message }];
    }
    default:
      return [];
  }
}

/** The event of `jobEvents` for the success of a first attempt, without the state. */
export function firstSuccessEvent(record: JobRecord, at: Instant): SchedulerEvent {
  const { namespace, id: jobId, work } = record;
  const { uid } = factsOf(record);
  const message = `${jobId} succeeded after 1 attempt`;
  const event = { type: "job.succeeded", message, at, namespace, jobId, work, attempt: 1 } as const;
  return uid === undefined ? event : Object.assign(event, { uid });
}

/** An attempt counts as running until its worker reports that it has stopped. */
const stillRuns = (state: WorkState): string =>
  isTerminalTask(currentTask(state).actualStatus)
    ? ""
    : ", and its running attempt was asked to stop";

/** A Job that is deleted before it has ended, as Replace does, leaves nothing else behind. */
function deletedEvent({ job: { id, namespace, spec } }: WorkState, at: Instant): SchedulerEvent {
  const message = `${id} was cancelled and deleted`;
  return { type: "job.cancelled", at, namespace, jobId: id, work: spec.work, message };
}

/** The event for the occurrences that an edit skips. */
export function passedOverEvent(
  identity: ScheduleKey,
  { at, by, passedOver }: { readonly at: Instant; by: string; readonly passedOver: Interval },
): SchedulerEvent {
  const { count, lastAt } = passedOver;
  const schedule = scheduleLabel(identity);
  const subject = { namespace: identity.namespace, ...scheduleFields(identity) };
  const last = new Date(lastAt).toISOString();
  const what = count === 1 ? `the occurrence of ${last}` : `${count} occurrences up to ${last}`;
  const message = `${schedule}: ${by} skips ${what}`;
  return { type: "run.expired", at, ...subject, occurrences: passedOver, message };
}

const VERBS = {
  hold: "held",
  skip: "skipped",
  supersede: "superseded",
  expire: "expired",
} as const;

export type RecordedOutcome =
  Outcome | (Interval & { readonly outcome: "skip"; readonly reason: "excluded" });

/** The outcomes of a decision, with its excluded dates as skips. */
export function outcomesOf({ outcomes, excluded }: Decision): readonly RecordedOutcome[] {
  const skip = { outcome: "skip", reason: "excluded" } as const;
  return excluded ? [...excluded.map((date) => ({ ...date, ...skip })), ...outcomes] : outcomes;
}

/** One event for each outcome of a decision, with its reason in words. */
export function decisionEvents(
  identity: ScheduleRecord,
  decision: Decision,
): readonly SchedulerEvent[] {
  const { evidence } = decision;
  const at = evidence.now;
  const schedule = scheduleLabel(identity);
  const subject = { namespace: identity.namespace, ...scheduleFields(identity) };
  return outcomesOf(decision).map((outcome) => {
    const why = explainReason(outcome.reason, evidence.schedule.spec);
    if (outcome.outcome === "create") {
      const { at: occurrence, runName: jobId } = outcome;
      const occurrences = { firstAt: occurrence, lastAt: occurrence, count: 1, countIsExact: true };
      const message = `${schedule} starts ${jobId}, because ${why}`;
      const run = { type: "run.created", at, ...subject, jobId } as const;
      return { ...run, occurrences, message, reason: why };
    }
    const { outcome: verb, firstAt, lastAt, count, countIsExact } = outcome;
    const many =
      count === 1 ? "an occurrence" : `${countIsExact ? "" : "more than "}${count} occurrences`;
    return {
      type: `run.${VERBS[verb]}`,
      at,
      ...subject,
      occurrences: { firstAt, lastAt, count, countIsExact },
      message: `${schedule}: ${many} ${VERBS[verb]}, because ${why}`,
      reason: why,
    };
  });
}
