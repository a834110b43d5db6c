import type { Refusals } from "@mesh/views";
import { planRetries } from "../manage/retry.ts";
import { sparedJobs } from "../manage/rewrite.ts";
import { isStopping, whyStopping } from "../manage/stopping.ts";
import { notesOf } from "../model/job-state.ts";
import { isFinished } from "../model/phase.ts";
import type { JobKey } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";
import { rerunRefusal } from "../schedules/manual-runs.ts";

// The dashboard offers no action that would be refused. The checks are those of the actions.

/** Why a Job cannot be retried, run again or deleted now. Empty if it is unfinished or unknown. */
export async function readRefusals(runtime: Runtime, key: JobKey): Promise<Refusals> {
  const [record] = await runtime.store.loadJobs([key]);
  if (record === undefined || record.status === "pending" || record.status === "running") return {};
  const spared = await sparedJobs(runtime.store, isFinished(record) ? [record] : []);
  const { refusals, needsForce } = await planRetries(runtime, [record], {});
  return {
    retry: refusals[0],
    force: refusals.length === needsForce ? notesOf(record).doubt : undefined,
    rerun: await rerunRefusal(runtime, record),
    delete: isStopping(record) ? whyStopping(runtime.store, record) : spared.get(record),
  };
}
