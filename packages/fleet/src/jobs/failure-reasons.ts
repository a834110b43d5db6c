import { type FailureReason, failureReasonOf } from "@mesh/jobs";
import type { StoredJob } from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";
import { jobView } from "../model/job-views.ts";

/** Why a run failed, unless its work exited by itself; also after its Job was removed. */
export async function runFailureReason(
  { database }: Fleet,
  {
    scheduleUid,
    jobId = "",
  }: { readonly scheduleUid: string; readonly jobId?: string | undefined },
  job?: StoredJob,
): Promise<FailureReason | undefined> {
  if (job !== undefined) return failureReasonOf(jobView(job).state);
  const text = `select reason from ${database.table("failure_reasons")}
    where schedule_uid = $1 and job_id = $2`;
  const [row] = await database.exec(text, [scheduleUid, jobId]);
  return row?.reason as FailureReason | undefined;
}
