import { triggerName } from "@mesh/concurrency/internal";
import { type DashboardOptions, randomId } from "@mesh/scheduler/control-plane";
import { refusalForStep } from "../admission/declared-containers.ts";
import { cancelJob } from "../jobs/manage.ts";
import type { Fleet } from "../model/fleet.ts";
import { nameOf } from "../model/job-spec.ts";
import { requireStopped } from "../nodes/lost-tasks.ts";
import { findJob } from "../resources/job-lookup.ts";
import {
  cronJobEvent,
  deleteCronJob,
  resumeCronJob,
  suspendCronJob,
  triggerCronJob,
} from "./manage.ts";

const namespaceOf = (options?: { readonly namespace?: string | undefined }): string =>
  options?.namespace ?? "default";

/** CronJobs have no keys, so a request with one must not match the CronJob of that name. */
const targetOf = (name: string, options?: { readonly key?: string | undefined }): string =>
  options?.key === undefined ? name : `${name} (${options.key})`;

/** The scheduler's calls for `/v1` and `/api`, each change with its event. */
export function callsOf(fleet: Fleet): DashboardOptions["calls"] {
  const calls = fleet.scheduler.dashboard.calls();
  return {
    ...calls,
    async trigger(name, options) {
      const id = randomId(8);
      await triggerCronJob(fleet, namespaceOf(options), targetOf(name, options), { id });
      return triggerName(name, id);
    },
    async rerun(nameOrId, options) {
      const namespace = namespaceOf(options);
      // A run whose Job is no longer kept is still found in the ledger.
      const job = await findJob(fleet, namespace, nameOrId);
      if (job !== undefined) await requireStopped(fleet, job);
      const jobId = await calls.rerun(job?.id ?? nameOrId, options).catch(async (error) => {
        throw (job === undefined && (await refusalForStep(fleet, nameOrId))) || error;
      });
      const name = nameOf({ id: jobId });
      fleet.feed.emit({
        type: "job.rerun",
        subject: { kind: "job", namespace, name },
        message: `Job ${namespace}/${name} is created as a rerun of ${nameOrId}`,
        data: { jobId, rerunOf: nameOrId },
      });
      return jobId;
    },
    async backfill(name, span) {
      const jobIds = await calls.backfill(name, span);
      const count = jobIds.length;
      if (count === 0) return jobIds;
      const runs = count === 1 ? jobIds[0] : `${count} runs, ${jobIds[0]} to ${jobIds.at(-1)}`;
      const key = { namespace: namespaceOf(span), name };
      fleet.feed.emit(cronJobEvent(key, "cronjob.backfilled", `is backfilled: ${runs}`, { count }));
      return jobIds;
    },
    async suspend(name, options) {
      await suspendCronJob(fleet, namespaceOf(options), targetOf(name, options));
    },
    async resume(name, { catchUp, ...options } = {}) {
      const target = targetOf(name, options);
      return (await resumeCronJob(fleet, namespaceOf(options), target, { catchUp })).passedOver;
    },
    async remove(name, options) {
      await deleteCronJob(fleet, namespaceOf(options), targetOf(name, options));
    },
    async cancel(id, options) {
      const { state } = await cancelJob(fleet, namespaceOf(options), id);
      return state.job.status === "cancelled";
    },
  };
}
