import type { Instant } from "@mesh/input";
import type { LedgerRecord, ScheduleRecord } from "../../model/records.ts";
import type { Edge, EdgeState, JobDataEntry } from "../job-data.ts";
import type { Notice } from "../waits.ts";
import type { JobTable } from "./job-table.ts";

export interface Tables {
  readonly jobs: JobTable;
  /** By Job, then by kind and name. */
  readonly data: Map<string, Map<string, JobDataEntry>>;
  readonly edges: Map<string, Edge & { finalStatus?: EdgeState["status"] }>;
  /** The Jobs whose changes add notices. */
  readonly watched: Set<string>;
  readonly notices: Set<Notice>;
  readonly schedules: Map<string, ScheduleRecord>;
  readonly ledger: Map<string, LedgerRecord>;
  /** Evidence by schedule, each with its instant. */
  readonly evidence: Map<string, readonly { readonly at: Instant; readonly text: string }[]>;
}
