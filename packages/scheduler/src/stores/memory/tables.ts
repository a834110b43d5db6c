import type { Instant } from "@mesh/input";
import type { JobWrite, ScheduleRecord } from "../../model/records.ts";
import type { Edge, EdgeState, JobDataEntry } from "../job-data.ts";
import type { Notice } from "../wakes.ts";
import type { JobTable } from "./job-table.ts";
import type { LedgerTable } from "./ledger-table.ts";

export interface Tables {
  readonly jobs: JobTable;
  /** Whether the write queues its Job behind the others of the same priority and due time. */
  readonly goesLast: (write: JobWrite) => boolean;
  /** Each Job's entries, such as steps and messages: by `keyText`, then by kind and name. */
  readonly data: Map<string, Map<string, JobDataEntry>>;
  readonly edges: Map<string, Edge & { finalStatus?: EdgeState["status"] }>;
  /** The `keyText` of each Job that gets a `Notice` when it is queued again or ends. */
  readonly watched: Set<string>;
  readonly notices: Set<Notice>;
  readonly schedules: Map<string, ScheduleRecord>;
  readonly ledger: LedgerTable;
  /** The stored inputs of each schedule's decisions, the oldest first, by the schedule's uid. */
  readonly evidence: Map<string, { readonly at: Instant; readonly text: string }[]>;
}

/**
 * Up to `limit` records whose time, as `of` returns it, is at or before `at`; the earliest first.
 */
export function dueBy<T>(
  records: Iterable<T>,
  at: Instant,
  limit: number,
  of: (one: T) => unknown,
): T[] {
  const due = [...records].filter((one) => Number(of(one) ?? Infinity) <= at);
  return due.sort((a, b) => Number(of(a)) - Number(of(b))).slice(0, limit);
}
