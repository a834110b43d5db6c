import type { Instant } from "@mesh/input";
import type { JobRecord, LedgerRecord, ScheduleRecord } from "../records.ts";

export interface Tables {
  readonly jobs: Map<string, JobRecord>;
  readonly schedules: Map<string, ScheduleRecord>;
  readonly ledger: Map<string, LedgerRecord>;
  /** Evidence by schedule, each with its instant. */
  readonly evidence: Map<string, readonly { readonly at: Instant; readonly text: string }[]>;
}
