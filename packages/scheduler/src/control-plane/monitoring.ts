import type { Instant } from "@mesh/input";
import type { LedgerRecord, ScheduleRecord } from "../model/records.ts";
import type { ScheduleSummary } from "./schedules.ts";
import type { ControlPlaneSql } from "./statements.ts";

/** Finds schedules that need attention. */
export interface MonitoringOperations {
  /** Returns the earliest instant at which a schedule is, or was, due for evaluation. */
  earliestWakeAt(): Promise<Instant | undefined>;
  /** Lists valid schedules that were due by `until` and not paused, oldest first. */
  overdue(query: {
    readonly until: Instant;
    readonly limit: number;
  }): Promise<readonly Omit<ScheduleSummary, "state" | "problem">[]>;
  /** Lists overdue schedules and those that cannot be evaluated, up to `limit` of each. */
  stalled(query: {
    readonly until: Instant;
    readonly limit: number;
    /** Constant SQL on the server's tables that selects each `schedule_uid` to omit. */
    readonly exceptSql: string;
  }): Promise<readonly Pick<ScheduleSummary, "uid" | "wakeAt" | "problem">[]>;
  /** Lists schedules whose concurrency policy holds, or may have dropped, the last occurrence. */
  blocked(limit: number): Promise<readonly BlockedSchedule[]>;
  /** Lists a schedule's skipped, superseded and missed occurrences, oldest first. */
  missed(
    uid: string,
    query: { readonly after: Instant; readonly limit: number },
  ): Promise<readonly Pick<LedgerRecord, "firstAt" | "count" | "outcome">[]>;
  /** Lists the last failures that no success followed and that `dashboard.attention` omits. */
  unlistedFailures(query: {
    readonly since: Instant;
    readonly limit: number;
    /** Constant SQL on the server's tables that selects `schedule_uid` and `at`. */
    readonly lastSuccessesSql: string;
  }): Promise<readonly FailedRun[]>;
}

/** A schedule that may be blocked by one of its `runs`. */
export type BlockedSchedule = Pick<
  ScheduleRecord,
  "uid" | "namespace" | "name" | "state" | "runs" | "baseAt" | "waitsForRun"
>;

/** A failed run as the ledger records it. */
export interface FailedRun {
  readonly scheduleUid: string;
  readonly namespace: string;
  readonly schedule: string;
  readonly jobId: string;
  readonly at: Instant;
  readonly exitCode: number | null;
}

/** The dashboard's attention list is built from this many of the newest failed Jobs. */
const LISTED_FAILURES = 1_000;

export function monitoringOperations(sql: ControlPlaneSql): MonitoringOperations {
  return {
    async earliestWakeAt() {
      const [row] = await sql.query<{ at: Instant | null }>(sql.earliestWake, []);
      return row?.at ?? undefined;
    },
    overdue: ({ until, limit }) => sql.query(sql.overdueSchedules, [until, limit]),
    stalled: ({ until, limit, exceptSql }) =>
      sql.query(sql.stalledSchedules(exceptSql), [until, limit]),
    async blocked(limit) {
      const rows = await sql.query<BlockedSchedule>(sql.blockedSchedules, [limit]);
      // SQLite returns booleans as numbers.
      return rows.map((row) => ({ ...row, waitsForRun: Boolean(row.waitsForRun) }));
    },
    missed: (uid, { after, limit }) => sql.query(sql.missedOccurrences, [uid, after, limit]),
    unlistedFailures: ({ since, limit, lastSuccessesSql }) =>
      sql.query(sql.unlistedFailures(lastSuccessesSql), [since, limit, LISTED_FAILURES - 1]),
  };
}
