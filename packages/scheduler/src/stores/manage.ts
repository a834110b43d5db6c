import type { Instant } from "@mesh/input";
import type { JobStatus } from "@mesh/jobs";
import { groupKeyOf } from "../model/flow-keys.ts";
import type { JobRecord } from "../model/records.ts";

/** The part of a store that lists and counts Jobs. */
export interface ManageStore {
  /** Exact counts, without those of 0. */
  count(namespace: string | undefined): Promise<readonly StatusCount[]>;
  /** Jobs in the order of their positions. */
  scan(query: JobScan): Promise<ScannedJobs>;
  /** Counts a bounded number of Jobs by status. `next` is set if it has reached that bound. */
  tally(query: Omit<JobScan, "hint" | "limit">): Promise<{
    readonly counts: Partial<Record<JobStatus, number>>;
    readonly next?: JobPosition | undefined;
  }>;
}

export interface StatusCount {
  readonly work: string;
  readonly status: JobStatus;
  readonly count: number;
}

/** Jobs are ordered by creation time, id and namespace, none of which changes. */
export type JobPosition = Pick<JobRecord, "createdAt" | "id" | "namespace">;

export interface JobScan {
  readonly namespace?: string | undefined;
  readonly work?: string | undefined;
  readonly status?: JobStatus | undefined;
  readonly groupKey?: string | undefined;
  /** Both inclusive. */
  readonly createdSince?: Instant | undefined;
  readonly createdUntil?: Instant | undefined;
  /** Lowercase ASCII. The store may omit Jobs whose id, spec and history all lack it. */
  readonly hint?: string | undefined;
  readonly order: "asc" | "desc";
  readonly after?: JobPosition | undefined;
  readonly limit: number;
}

export interface ScannedJobs {
  readonly records: readonly JobRecord[];
  /** Where to continue. Set with fewer than `limit` records if a search has reached its bound. */
  readonly next?: JobPosition | undefined;
}

/** Whether the Job meets the conditions of a scan, apart from its hint and position. */
export function isInScan(job: JobRecord, query: Partial<JobScan>): boolean {
  const { groupKey, createdSince = -Infinity, createdUntil = Infinity } = query;
  const fields = ["namespace", "work", "status"] as const;
  return (
    fields.every((field) => query[field] === undefined || query[field] === job[field]) &&
    job.createdAt >= createdSince &&
    job.createdAt <= createdUntil &&
    (groupKey === undefined || groupKey === groupKeyOf(job.namespace, JSON.parse(job.spec).group))
  );
}
