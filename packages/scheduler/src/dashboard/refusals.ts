import type { Refusals } from "@mesh/views";
import { planRetries } from "../manage/retry.ts";
import { sparedChildren } from "../manage/rewrite.ts";
import { notesOf } from "../model/job-state.ts";
import { isClaimed, isFinished, leaseExpiredAt } from "../model/phase.ts";
import type { JobKey, JobRecord } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";
import { rerunRefusal } from "../schedules/manual-runs.ts";

// The dashboard offers no action that would be refused. The checks are those of the actions.

/** Why a Job cannot be retried, run again or deleted now. Empty if it is unfinished or unknown. */
export async function readRefusals(runtime: Runtime, key: JobKey): Promise<Refusals> {
  const [record] = await runtime.store.loadJobs([key]);
  if (record === undefined || record.status === "pending" || record.status === "running") return {};
  const spared = await sparedChildren(runtime.store, isFinished(record) ? [record] : []);
  const { refusals, needsForce } = await planRetries(runtime, [record], {});
  return {
    retry: refusals[0],
    force: refusals.length === needsForce ? notesOf(record).doubt : undefined,
    rerun: await rerunRefusal(runtime, record),
    delete: isClaimed(record) ? whyStillClaimed(runtime, record) : spared.get(record),
  };
}

const whyStillClaimed = ({ store }: Runtime, record: JobRecord): string =>
  leaseExpiredAt(record, store.now()) === undefined
    ? "its attempt is still stopping; try again later"
    : "its worker is lost; start a worker, which ends the attempt";
