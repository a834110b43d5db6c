// Retention can keep a schedule's latest runs. These are the runs of its newest occurrence that
// finished, and also of its newest that succeeded or failed, because a cancelled run says nothing
// about the work. They are found in the ledger, which also knows the runs whose Jobs are deleted. A
// removed schedule has no latest runs.

import type { Dialect } from "../database.ts";

const ENDINGS = ["'succeeded', 'failed'", "'succeeded', 'failed', 'cancelled'"];

/**
 * Builds SQL conditions that test whether a row, given by its alias, belongs to one of the latest
 * finished runs of its schedule, which retention keeps.
 */
export function latestRunConditions({ table }: Pick<Dialect, "table">) {
  const ledger = table("ledger");
  // These conditions use scalar subqueries, which force index lookups instead of joins.
  const ofSchedule = (row: string, conditions: readonly string[]): string =>
    `((select ${conditions.join(" or ")} from ${table("schedules")} own
      where own.uid = ${row}.schedule_uid and own.deleted_at is null) is true)`;
  const jobStatus = (row: string): string => `(select r.status from ${table("jobs")} r
    where r.namespace = own.namespace and r.id = ${row}.job_id)`;
  // Without the `case`, PostgreSQL expects few matches, and sorts the schedule's whole ledger.
  const hasEnded = (statuses: string): string => `case when n.outcome = 'create'
    then coalesce(${jobStatus("n")}, n.final_status) in (${statuses}) end`;
  const occurrences = ENDINGS.map(
    (statuses) => `(select n.last_at from ${ledger} n
      where n.schedule_uid = own.uid and ${hasEnded(statuses)}
      order by n.last_at desc limit 1)`,
  );
  const hasRow = (condition: string): readonly string[] =>
    occurrences.map(
      (at) => `(select true from ${ledger} k
        where k.schedule_uid = own.uid and k.last_at = ${at} and ${condition} limit 1)`,
    );
  return {
    /** The Job `j` is a latest run, or is flagged `isKept`, which retention treats the same way. */
    job: (j: string): string =>
      `((${j}.run like '%"isKept":true%') is true
        or ${j}.schedule_uid is not null and ${ofSchedule(j, hasRow(`k.job_id = ${j}.id`))})`,

    /** The ledger row `l` is of a latest run, or of an active run, which may become the latest. */
    ledgerRow: (l: string): string =>
      ofSchedule(l, [
        `${jobStatus(l)} in ('pending', 'running')`,
        ...occurrences.map((at) => `${l}.last_at = ${at}`),
      ]),

    evidence: (d: string): string => ofSchedule(d, hasRow(`k.decided_at = ${d}.at`)),

    /** Whether the schedule has a successful run for this row's occurrence, or a later one. */
    isFollowedBySuccess: (l: string): string =>
      ofSchedule(l, [
        `(select true from ${ledger} n
          where n.schedule_uid = own.uid and n.last_at >= ${l}.last_at
            and n.decided_at >= ${l}.decided_at and ${hasEnded("'succeeded'")}
          order by n.last_at limit 1)`,
      ]),
  };
}
