import { explainJobReason } from "@mesh/jobs";
import { runFailureReason } from "../jobs/failure-reasons.ts";
import type { Fleet } from "../model/fleet.ts";
import { FAILURE_WINDOW_MS, type Problem, since } from "./problem.ts";

const MAX_SCHEDULES = 1_000;

/**
 * Schedules whose last run failed, from the ledger, where the scheduler does not see its Job: a
 * short TTL, a history limit or a flood of newer failures must hide none. Each was notified when it
 * happened.
 */
export async function ledgerFailures(fleet: Fleet): Promise<readonly Problem[]> {
  const rows = await fleet.scheduler.monitoring.unlistedFailures({
    since: fleet.scheduler.now() - FAILURE_WINDOW_MS,
    limit: MAX_SCHEDULES,
    lastSuccessesSql: `select schedule_uid, at from ${fleet.database.table("last_successes")}`,
  });
  const problems: Problem[] = [];
  for (const row of new Map(rows.map((one) => [one.scheduleUid, one])).values()) {
    const { scheduleUid, namespace, schedule, at, exitCode } = row;
    const [job] = await fleet.scheduler.jobs.load([{ namespace, id: row.jobId }]);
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
