// A schedule's latest runs are those of its newest occurrence that succeeded or failed, and those
// of its newest one that finished at all: a cancelled run says nothing about the work. The ledger
// decides this, because it also knows the runs whose Jobs are gone. A removed schedule has none.

import type { Dialect } from "../database.ts";

const ENDINGS = ["'succeeded', 'failed'", "'succeeded', 'failed', 'cancelled'"];

/** SQL conditions: the row with the given alias belongs to a latest run. */
export function latestRunConditions({ table }: Pick<Dialect, "table">) {
  const ledger = table("ledger");
  // Scalar subqueries keep all of this to index seeks.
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
    /** Also true for a Job with the fact `isKept`, which retention treats like a latest run. */
    job: (j: string): string =>
      `((${j}.run like '%"isKept":true%') is true
        or ${j}.schedule_uid is not null and ${ofSchedule(j, hasRow(`k.job_id = ${j}.id`))})`,

    /** Also true for a run that is still active, which may become the latest. */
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
