import { quote } from "@mesh/input";
import { awaitsAttempt } from "@mesh/jobs/internal";
import type { Deletion, PruneAnswer, PruneOptions } from "@mesh/protocol";
import { isActive } from "@mesh/scheduler/control-plane";
import { cronJobEvent, deletionOf } from "../cronjobs/manage.ts";
import { refusal } from "../errors/api-error.ts";
import { deleteJob } from "../jobs/manage.ts";
import type { Fleet } from "../model/fleet.ts";
import { deleteModule, readModule } from "../nodes/modules.ts";
import { findJob, stateOf } from "../resources/job-lookup.ts";
import { requireNamespace } from "../resources/namespaces.ts";
import { forgetOwned, listOwned, type Owned } from "../resources/owned.ts";

/** What a prune does. */
interface Plan {
  readonly cronJobs: readonly Deletion[];
  /** The Jobs and modules that leave the owner. One without a `deletion` continues to exist. */
  readonly others: readonly { readonly owned: Owned; readonly deletion?: Deletion }[];
}

/** Deletes what the owner has applied in the namespace, and its files now lack. */
export async function prune(
  fleet: Fleet,
  namespace: string,
  options: PruneOptions,
): Promise<PruneAnswer> {
  await requireNamespace(fleet, namespace);
  const plan = await planPrune(fleet, namespace, options);
  const pruned = await fleet.scheduler.schedules.prune(namespace, options);
  for (const name of pruned) {
    const text = `is pruned: the files of ${quote(options.owner)} no longer have it`;
    fleet.feed.emit(cronJobEvent({ namespace, name }, "cronjob.deleted", text));
  }
  for (const { owned, deletion } of plan.others) {
    if (deletion?.kind === "Job") await deleteJob(fleet, namespace, owned.id);
    if (deletion?.kind === "Module") await deleteModule(fleet, owned.name);
    await forgetOwned(fleet, owned);
  }
  return { pruned, deletions: deletionsOf(plan) };
}

/** What `prune` would return. Throws if the files would also run in another namespace. */
export async function previewPrune(
  fleet: Fleet,
  namespace: string,
  options: PruneOptions,
): Promise<PruneAnswer> {
  await requireNamespace(fleet, namespace);
  await refuseSecondNamespace(fleet, namespace, options);
  const plan = await planPrune(fleet, namespace, options);
  return { pruned: plan.cronJobs.map(({ name }) => name), deletions: deletionsOf(plan) };
}

const deletionsOf = ({ cronJobs, others }: Plan): readonly Deletion[] => [
  ...cronJobs,
  ...others.flatMap(({ deletion }) => deletion ?? []),
];

async function planPrune(fleet: Fleet, namespace: string, options: PruneOptions): Promise<Plan> {
  const isListed = listedIn(options);
  const isOwn = (one: Pick<Owned, "owner" | "namespace">): boolean =>
    one.owner === options.owner && one.namespace === namespace;
  const cronJobs: Deletion[] = [];
  for (const one of (await fleet.scheduler.schedules.owners()).filter(isOwn)) {
    if (!isListed("CronJob", one.name)) cronJobs.push(await deletionOf(fleet, one));
  }
  const all = await listOwned(fleet);
  const others: Plan["others"][number][] = [];
  for (const owned of all.filter(isOwn)) {
    const { kind, name, id } = owned;
    if (isListed(kind, name) !== false) continue;
    if (all.some((one) => one !== owned && one.kind === kind && one.id === id)) {
      others.push({ owned });
    } else if (kind === "Module") {
      const { nodes } = await readModule(fleet, name);
      others.push({ owned, deletion: { kind, name, ...(nodes.length > 0 && { nodes }) } });
    } else {
      // A Job that has run stays, so that it does not run again when its file returns. One that is
      // running also keeps its owner, because it may come to wait for a retry.
      const job = await findJob(fleet, namespace, id);
      const state = job && stateOf(job);
      if (state && awaitsAttempt(state)) others.push({ owned, deletion: { kind, name } });
      else if (job === undefined || !isActive(job)) others.push({ owned });
    }
  }
  return { cronJobs, others };
}

/** Tells whether the files have a manifest, or undefined if the request has no list of its kind. */
function listedIn({ keep, keepJobs, keepModules }: PruneOptions) {
  const names = {
    CronJob: new Set(keep),
    Job: keepJobs && new Set(keepJobs),
    Module: keepModules && new Set(keepModules),
  };
  return (kind: Deletion["kind"], name: string): boolean | undefined => names[kind]?.has(name);
}

/**
 * The first apply of an owner's files in another namespace is either a move or a second deployment.
 * A wrong guess would run everything twice, or delete the first deployment.
 */
async function refuseSecondNamespace(
  fleet: Fleet,
  namespace: string,
  options: PruneOptions,
): Promise<void> {
  const isListed = listedIn(options);
  const cronJobs = (await fleet.scheduler.schedules.owners()).map(
    (one) => ({ ...one, kind: "CronJob" }) as const,
  );
  if (cronJobs.some((one) => one.owner === options.owner && one.namespace === namespace)) return;
  const twins = [...cronJobs, ...(await listOwned(fleet))].filter(
    (one) => one.owner === options.owner && isListed(one.kind, one.name),
  );
  for (const other of new Set(twins.map((one) => one.namespace))) {
    if (other === namespace) continue;
    const left = deletionsOf(await planPrune(fleet, other, { ...options, keep: [], keepJobs: [] }));
    if (left.length === 0) continue;
    const names = left.map(({ kind, name }) => `${kind.toLowerCase()}/${name}`).join(" ");
    const move = `mesh delete -n ${other} ${names}`;
    throw refusal(
      409,
      "owner.other-namespace",
      `the files of ${quote(options.owner)} would run in both ${other} and ${namespace}`,
      `give each namespace its own --owner; or to move them, first run: ${move}`,
    );
  }
}
