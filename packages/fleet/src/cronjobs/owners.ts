import { quote } from "@mesh/input";
import type { PruneAnswer, PruneOptions } from "@mesh/protocol";
import { refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import { requireNamespace } from "../resources/namespaces.ts";
import { cronJobEvent } from "./manage.ts";

/** Deletes the owner's CronJobs in the namespace that `keep` lacks, all or none. */
export async function pruneCronJobs(
  fleet: Fleet,
  namespace: string,
  options: PruneOptions,
): Promise<PruneAnswer> {
  await requireNamespace(fleet, namespace);
  const pruned = await fleet.scheduler.schedules.prune(namespace, options);
  for (const name of pruned) {
    const text = `is pruned: the files of ${quote(options.owner)} no longer have it`;
    fleet.feed.emit(cronJobEvent({ namespace, name }, "cronjob.deleted", text));
  }
  return { pruned };
}

/** Throws if the CronJob has another owner. Returns whether this one takes it over. */
export async function checkOwner(
  { scheduler }: Fleet,
  { namespace, name, owner }: Record<"namespace" | "name" | "owner", string>,
): Promise<boolean> {
  const [known] = await scheduler.schedules.list({ namespace, name, limit: 1 });
  if (known === undefined || known.owner === owner) return false;
  if (known.owner === undefined) return true;
  const text = `CronJob ${name} belongs to the owner ${quote(known.owner)}`;
  const help = "rename it, or first remove it from that owner's files and apply them with --prune";
  throw refusal(409, "cronjob.other-owner", text, help);
}
