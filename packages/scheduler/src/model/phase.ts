import type { Instant } from "@mesh/input";
import type { JobRecord } from "./records.ts";

// Jobs that are done elsewhere, by workers that no process of this library is.

/** The `dueAt` of a remotely assigned Job, which has no lease, and of one that must stop. */
export const PLACED: Instant = 8.64e15;
export const TO_STOP: Instant = PLACED - 1;

/** A waiting Job, and the worker elsewhere that is to do it. */
export interface Placement {
  readonly job: JobRecord;
  readonly worker: string;
}

/** What is stored when a worker elsewhere gets a Job. */
export function placementOf({ job, worker }: Placement, at: Instant) {
  const next = { ...job, version: job.version + 1, worker, claimedAt: at, dueAt: PLACED };
  return { before: job, next };
}

/** A Job that takes the id of another: what was meant for that one is too late for this. */
export const successorOf = (before: JobRecord, job: JobRecord): JobRecord => ({
  ...job,
  version: before.version + 1,
});

/** How many Jobs of a kind of work a worker elsewhere has. */
export interface PlacedWork {
  readonly worker: string;
  readonly work: string;
  readonly count: number;
}

// A backfill, rerun or retry that may not overlap is stored without a due time, so no worker
// claims it. Each decision of its schedule releases as many as the policy allows.

export const isHeldRun = ({ status, dueAt }: JobRecord): boolean =>
  status === "pending" && dueAt === undefined;

/** Whether a worker can claim the Job, now or later. */
export const isFree = ({ worker, dueAt }: JobRecord): boolean =>
  worker === undefined && dueAt !== undefined;
