import type { Instant } from "@mesh/input";
import type { JobWaitFor } from "@mesh/jobs";
import { storedState } from "./job-state.ts";
import { delayOf, dueAtOf } from "./phase.ts";
import type { JobRecord, JobWrite } from "./records.ts";
import { promotion } from "./writes.ts";

// A Job that waits for children or a message is snoozed, and is promoted when they are there.

/** The due time of a Job whose wait has no timeout. */
export const NO_TIMEOUT: Instant = /* @__PURE__ */ Date.UTC(9999, 0);

/** False for `NO_TIMEOUT`, also after a correction of the clock has moved it. */
export const isRealTime = (at: Instant): boolean => at < Date.UTC(9000, 0);

/** What the Job is waiting for. Empty once it is due. */
export function waitsOf(job: JobRecord, now: Instant): readonly JobWaitFor[] {
  if ((dueAtOf(job) ?? now) <= now) return [];
  const state = storedState(job);
  return (delayOf(job, state) === "snoozed" && state.job?.snooze?.waits) || [];
}

/** Ends a wait. The Job gets its first place in the queue back, ahead of those enqueued later. */
export function wakeUp(job: JobRecord, now: Instant): JobWrite {
  const next = promotion(job, now)?.next as JobRecord;
  return { before: job, next: { ...next, dueAt: Math.min(job.createdAt, now) } };
}

/** The calls of a parent begin with this, unlike those of an earlier Job with its id. */
export const callPrefixOf = ({ createdAt }: JobRecord): string => `${createdAt.toString(36)}:`;
