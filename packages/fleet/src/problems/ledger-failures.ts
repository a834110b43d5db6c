import { explainJobReason } from "@mesh/jobs";
import type { Fleet } from "../fleet.ts";
import { runFailureReason } from "./failure-reasons.ts";
import { FAILURE_WINDOW_MS, type Problem, since } from "./problem.ts";

const MAX_SCHEDULES = 1_000;
/** The scheduler's part of the list is made from so many of the newest failed Jobs. */
const LISTED_JOBS = 1_000;

interface FailedRun {
  readonly scheduleUid: string;
  readonly namespace: string;
  readonly schedule: string;
  readonly jobId: string;
  readonly at: number;
  readonly exitCode: number | null;
}

/**
 * Schedules whose last run failed, from the ledger, where the scheduler does not see its Job: a
 * short TTL, a history limit or a flood of newer failures must hide none. Each was notified when it
 * happened.
 */
export async function ledgerFailures(fleet: Fleet): Promise<readonly Problem[]> {
  const { run, table } = fleet.database;
  const text = `select s.uid as "scheduleUid", s.namespace, s.name as schedule,
      l.job_id as "jobId", l.last_at as at, l.final_exit_code as "exitCode"
    from ${table("schedules")} s cross join ${table("ledger")} l
    where s.deleted_at is null and l.schedule_uid = s.uid and l.final_status = 'failed'
      and l.last_at = (select max(f.last_at) from ${table("ledger")} f
        where f.schedule_uid = s.uid and f.final_status = 'failed' and f.last_at >= $1)
      and not exists (select 1 from ${table("jobs")} j
        where j.namespace = s.namespace and j.id = l.job_id and j.created_at >= coalesce(
          (select created_at from ${table("jobs")} where status = 'failed'
            order by created_at desc limit 1 offset ${LISTED_JOBS - 1}), 0))
      and not exists (select 1 from ${table("last_successes")} ok
        where ok.schedule_uid = s.uid and ok.at > l.decided_at)
    order by l.decided_at limit ${MAX_SCHEDULES}`;
  const from = fleet.store.now() - FAILURE_WINDOW_MS;
  const rows = (await run(text, [from])) as unknown as readonly FailedRun[];
  const problems: Problem[] = [];
  for (const row of new Map(rows.map((one) => [one.scheduleUid, one])).values()) {
    const { scheduleUid, namespace, schedule, at, exitCode } = row;
    const [job] = await fleet.store.loadJobs([{ namespace, id: row.jobId }]);
    const reason = await runFailureReason(fleet, row, job);
    const cause =
      reason === undefined
        ? { exitCode: exitCode ?? undefined, message: "" }
        : { message: explainJobReason(reason) };
    problems.push({
      key: `failed:${scheduleUid}`,
      attention: { kind: "failed", namespace, schedule, work: "", ...cause, ...since(at) },
    });
  }
  return problems;
}
