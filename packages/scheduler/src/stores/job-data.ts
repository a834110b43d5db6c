import type { Instant } from "@mesh/input";
import type { Dependency } from "@mesh/jobs";
import { sumOf } from "../model/collections.ts";
import type { JobKey, JobRecord, JobWrite } from "../model/records.ts";

// The part of a store that keeps what belongs to a Job beside its row. It is deleted with the Job.

/** A finished step or archived attempts by name, or with an empty name the progress or the log. */
export interface JobDataEntry {
  readonly kind: "step" | "progress" | "log" | "attempts" | "outcome" | "message" | "dependent";
  readonly name: string;
  /** JSON. */
  readonly value: string;
  readonly at: Instant;
}

/** A line of a Job's log, as it is stored. */
export interface StoredLine {
  readonly at: Instant;
  readonly attempt: number;
  readonly text: string;
}

/** The newest lines, and how many came before them. */
export interface StoredLog {
  readonly lines: StoredLine[];
  dropped: number;
}

/** The handler's own lines, and those about refused messages, which have an entry of their own. */
export function logOf(entries: readonly JobDataEntry[]): StoredLog {
  const logs = entries.flatMap(({ kind, value }): StoredLog[] =>
    kind === "log" ? [JSON.parse(value)] : [],
  );
  const lines = logs.flatMap((log) => log.lines);
  if (logs.length > 1) lines.sort((a, b) => a.at - b.at);
  return { lines, dropped: sumOf(logs, ({ dropped }) => dropped) };
}

/** The Job with this key waits for the Job `afterId` of its namespace. */
export interface Edge extends JobKey {
  readonly afterId: string;
}

/** An edge to store. Its dependency may have been deleted since it was read as succeeded. */
export interface NewEdge extends Edge {
  readonly hasSucceeded?: boolean;
}

/** An edge to delete. A blocked Job with this creation time and version does not need it. */
export interface SpentEdge extends Edge, Partial<Pick<JobRecord, "createdAt" | "version">> {}

export interface EdgeState extends Edge {
  readonly status: Dependency["status"];
}

export interface JobDataStore {
  /** In the order of their first writes. Outcomes, messages and dependents are left out. */
  read(job: JobRecord, kind?: JobDataEntry["kind"]): Promise<readonly JobDataEntry[]>;
  /** The steps and progress of many Jobs. */
  values(jobs: readonly JobKey[]): Promise<readonly (JobKey & Pick<JobDataEntry, "value">)[]>;
  /** False if the Job has changed. A takeover either precedes this write or sees it. */
  writeStep(job: JobRecord, entry: JobDataEntry): Promise<boolean>;
  /** Does nothing if the Job has changed, other than by succeeding. It waits for no lock. */
  writeReport(job: JobRecord, entry: JobDataEntry): Promise<void>;
  /** Updates a Job in a caller's open transaction. False after a version conflict. */
  saveWithin(transaction: unknown, write: JobWrite): Promise<boolean>;
  /** Those of the Jobs that are pending or running. */
  unfinished(keys: readonly JobKey[]): Promise<readonly JobKey[]>;

  dependencies(jobs: readonly JobKey[]): Promise<readonly EdgeState[]>;
  /** Up to `limit` edges to each of the Jobs, from Jobs that still wait. */
  dependents?(jobs: readonly JobKey[], limit: number): Promise<readonly Edge[]>;
  /** Finds edges whose dependency succeeded or never will. Undefined without any, or a notice. */
  settle(limit: number): Promise<
    | {
        readonly settled: readonly Edge[];
        readonly hasMore: boolean;
        readonly hasNotices?: boolean;
      }
    | undefined
  >;
  /** Deletes settled edges, except those that a Job which is still blocked may need. */
  forget(edges: readonly SpentEdge[]): Promise<void>;
}

/** What a removed Job is to those that still wait for it. */
export const statusAfterRemoval = ({ status }: JobRecord): EdgeState["status"] =>
  status === "succeeded" || status === "cancelled" ? status : "expired";
