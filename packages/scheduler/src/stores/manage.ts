import type { Instant } from "@mesh/input";
import type { JobStatus } from "@mesh/jobs";
import type { JobRecord } from "./records.ts";

/** The part of a store that lists and counts Jobs. */
export interface ManageStore {
  /** Exact counts, without those of 0. */
  count(namespace: string | undefined): Promise<readonly StatusCount[]>;
  /** Jobs in the order of their positions. */
  scan(query: JobScan): Promise<ScannedJobs>;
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
