import type { Instant } from "@mesh/input";
import type { JobStatus } from "@mesh/jobs";
import { sumOf } from "../model/collections.ts";
import { groupKeyOf } from "../model/flow-keys.ts";
import { DEFAULT_INPUT_BYTES } from "../model/input.ts";
import { parentOf } from "../model/job-state.ts";
import { isDue } from "../model/phase.ts";
import type { JobRecord, LedgerRecord, ScheduleKey } from "../model/records.ts";
import { bytesOf } from "../model/sizes.ts";

// What a store can be asked for, and what it lists.

export interface JobFilter {
  readonly namespace?: string | undefined;
  /** Only those that failed, or only those that are on a worker. */
  readonly only?: "failed" | "active" | undefined;
  /** Only those that were created since then. */
  readonly since?: Instant | undefined;
  /** Only those after this one, in descending order of creation time and id. */
  readonly after?: Pick<JobRecord, "createdAt" | "id"> | undefined;
  /** The store may omit Jobs with one of these schedule uids or, without one, `namespace work`. */
  readonly except?: readonly string[] | undefined;
  /**
   * The store may omit each Job's history, result, worker and times other than its creation, and
   * return an empty object for a spec above 16 KiB.
   */
  readonly omitsAttempts?: boolean | undefined;
  readonly limit: number;
}

/** What `JobFilter.except` compares. */
export const failureGroupOf = ({ scheduleUid, namespace, work }: JobRecord): string =>
  scheduleUid ?? `${namespace} ${work}`;

/** An occurrence of a schedule. */
export interface Occurrence extends Pick<LedgerRecord, "scheduleUid" | "lastAt"> {
  readonly namespace: string;
}

/** Equal steps of time from an instant on, and up to another, which is not in them. */
export interface Steps {
  readonly from: Instant;
  readonly to: Instant;
  readonly stepMs: number;
}

/** Occurrences of one step that ended in the same way. */
export interface RunCount extends Pick<LedgerRecord, "outcome" | "firstAt" | "lastAt" | "count"> {
  readonly scheduleUid: string;
  readonly namespace: string;
  readonly reason: string;
  /** The status of the runs that were made. */
  readonly status?: string | undefined;
  /** One of them, and when a plain one began and ended. */
  readonly jobId?: string | undefined;
  readonly startedAt?: Instant | undefined;
  readonly endedAt?: Instant | undefined;
}

export type ScheduleFilter = {
  readonly uid?: string | undefined;
  readonly namespace?: string | undefined;
  readonly name?: string | undefined;
  /** Only those declared with this name, with any key or none. */
  readonly declaredName?: string | undefined;
  /** Only those after this one, in the order of namespace and name. */
  readonly after?: ScheduleKey | undefined;
  /** Only those that cannot be decided. */
  readonly hasProblem?: boolean | undefined;
  /** Those that were removed, as long as something is known of them, and no others. */
  readonly isRemoved?: boolean | undefined;
  readonly limit: number;
};

/** A run that failed, or an occurrence that came due and was not started in time. */
export type Trouble = "failed" | "missed";

export type RunFilter = {
  readonly scheduleUid?: string | undefined;
  readonly schedule?: string | undefined;
  readonly origin?: string | undefined;
  readonly namespace?: string | undefined;
  readonly outcome?: LedgerRecord["outcome"] | undefined;
  /** Only what went wrong in one of these ways. */
  readonly only?: readonly Trouble[] | undefined;
  /** Only occurrences from `since` on, and up to `until`, both included. */
  readonly since?: Instant | undefined;
  readonly until?: Instant | undefined;
  /** Rows after this one, in descending order of these fields. Otherwise ties are unsorted. */
  readonly after?: Pick<LedgerRecord, "lastAt" | "scheduleUid" | "origin"> | undefined;
  readonly limit: number;
};

/** The finished runs of a schedule with one outcome, after the newest `keep` of them. */
export interface OldRunFilter {
  readonly scheduleUid: string;
  /** `failed` includes cancelled runs. */
  readonly outcome: "succeeded" | "failed";
  readonly keep: number;
  readonly limit: number;
}

export interface ListedRun extends Pick<ScheduleKey, "declaredName" | "key"> {
  readonly row: LedgerRecord;
  readonly namespace: string;
  readonly schedule: string;
  readonly job?: JobRecord | undefined;
}

/** The part of a store that lists and counts Jobs. */
export interface ManageStore {
  /** The counts, without those of 0. */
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
  /** Only the children of this Job of `namespace`: all, or those of some of its calls. */
  readonly parent?:
    | { readonly id: string; readonly call?: string; readonly callPrefix?: string }
    | undefined;
  /** Both inclusive. */
  readonly createdSince?: Instant | undefined;
  readonly createdUntil?: Instant | undefined;
  /** Lowercase ASCII. The store may omit Jobs whose id, spec and history all lack it. */
  readonly hint?: string | undefined;
  readonly order: "asc" | "desc";
  readonly after?: JobPosition | undefined;
  readonly limit: number;
}

/** A scan with the conditions that only the built-in stores know. The caller tests them again. */
export interface FilterScan extends JobScan {
  /** Only the Jobs of these handlers. */
  readonly works?: readonly string[] | undefined;
  /** Only the Jobs that were, or were not, queued and due at that time. */
  readonly due?: { readonly isDue: boolean; readonly at: Instant } | undefined;
  /** The caller goes on to the last Job, so a search may return large Jobs unsearched. */
  readonly isBulk?: boolean | undefined;
}

export interface ScannedJobs {
  readonly records: readonly JobRecord[];
  /** Where to continue. Set with fewer than `limit` records if the read has reached a bound. */
  readonly next?: JobPosition | undefined;
}

/** A list of Jobs from a SQL database ends early once its records have this size. */
export const MAX_LIST_BYTES = 24 * 2 ** 20;

/** Whether a list may have ended early because of its size. */
export const isCutBySize = (records: readonly JobRecord[]): boolean =>
  sumOf(records, bytesOf) >= MAX_LIST_BYTES;

/**
 * The size of a spec that only `maxInputBytes` allows, and 0 for any other. Only these count in a
 * page that a program gets, because it may take a short page for the last.
 */
export function oversizeOf({ spec }: JobRecord): number {
  const bytes = spec.length * 3 > DEFAULT_INPUT_BYTES ? Buffer.byteLength(spec) : 0;
  return bytes > DEFAULT_INPUT_BYTES ? bytes : 0;
}

/** Whether the Job meets the conditions of a scan, apart from its hint and position. */
export function isInScan(job: JobRecord, query: Partial<FilterScan>): boolean {
  const { groupKey, createdSince = -Infinity, createdUntil = Infinity } = query;
  const fields = ["namespace", "work", "status"] as const;
  return (
    fields.every((field) => query[field] === undefined || query[field] === job[field]) &&
    matchesOptional(job, query) &&
    job.createdAt >= createdSince &&
    job.createdAt <= createdUntil &&
    (groupKey === undefined || groupKey === groupKeyOf(job.namespace, JSON.parse(job.spec).group))
  );
}

/** The conditions of a scan that a custom store may ignore. */
export const matchesOptional = (
  job: JobRecord,
  { parent, works, due }: Partial<FilterScan>,
): boolean =>
  matchesParent(job, parent) &&
  (works?.includes(job.work) ?? true) &&
  (due === undefined || isDue(job, due.at) === due.isDue);

function matchesParent(job: JobRecord, parent: JobScan["parent"]): boolean {
  if (parent === undefined) return true;
  const { id, call = "" } = parentOf(job) ?? {};
  return (
    id === parent.id && call === (parent.call ?? call) && call.startsWith(parent.callPrefix ?? "")
  );
}
