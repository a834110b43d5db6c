import type { Instant } from "@mesh/input";
import type { JobRecord, LedgerRecord, ScheduleKey } from "../model/records.ts";

// What a store can be asked for, and what it lists.

export interface JobFilter {
  readonly namespace?: string | undefined;
  /** Only those that failed, or only those that somebody works on. */
  readonly only?: "failed" | "active" | undefined;
  /** Only those that were created since then. */
  readonly since?: Instant | undefined;
  /** Only those after this one, in descending order of creation time and id. */
  readonly after?: Pick<JobRecord, "createdAt" | "id"> | undefined;
  /** The store may omit Jobs with one of these schedule uids or, without one, `namespace work`. */
  readonly except?: readonly string[] | undefined;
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

export interface ScheduleFilter {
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
}

/** A run that failed, or an occurrence that came due and was not started in time. */
export type Trouble = "failed" | "missed";

export interface RunFilter {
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
}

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
