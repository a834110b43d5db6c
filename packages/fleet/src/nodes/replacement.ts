// Decides which tasks an agent stops when it has no server: those whose retry, or whose schedule's
// next run, could start on another node. See "Outages" in docs/internals/server.md.

import type { Instant } from "@mesh/input";
import { currentTask } from "@mesh/jobs";
import { isRetriedIfLost } from "@mesh/jobs/internal";
import { type Capacity, type NodeState, placeTasks } from "@mesh/placement";
import type { StoredJob } from "@mesh/scheduler/control-plane";
import { readStored } from "../db/json.ts";
import type { NodeRecord } from "../db/tables.ts";
import type { Fleet, KnownNodes } from "../model/fleet.ts";
import { demandOf, taskOf } from "../model/job-spec.ts";
import type { AssignedJob } from "./deadlines.ts";
import { listNodes } from "./registry.ts";
import { statesOf } from "./states.ts";

/** Where the work that follows a lost task could start. */
export type Successor = "none" | "sameNode" | "otherNode";

/**
 * The successor of each Job's task. With `knownVersion`, a node counts only if the agent's copy of
 * the task reflects it, because the agent may otherwise let the task run.
 */
export async function successorsOf(
  fleet: Fleet,
  node: string,
  jobs: readonly AssignedJob[],
  knownVersion: Instant = Infinity,
): Promise<ReadonlyMap<StoredJob, Successor>> {
  const now = fleet.scheduler.now();
  const retried = new Set(jobs.filter(({ state }) => isRetriedIfLost(state, now)));
  const exclusive = await exclusiveSchedules(
    fleet,
    jobs.flatMap((job) => (retried.has(job) ? [] : (job.record.scheduleUid ?? []))),
  );
  const isFollowed = (job: AssignedJob): boolean =>
    retried.has(job) || exclusive.has(job.record.scheduleUid ?? "");
  const others = jobs.some(isFollowed) ? (await knownNodes(fleet)).nodes : [];
  const successorOf = (job: AssignedJob): Successor => {
    if (!isFollowed(job)) return "none";
    const { work } = job.record;
    const task = taskOf({ work, ...demandOf(work) });
    const asOf = Math.max(knownVersion, currentTask(job.state).createdAt);
    const canTake = ({ state, describedAt }: KnownNodes["nodes"][number]): boolean =>
      state.nodeId !== node &&
      describedAt <= asOf &&
      placeTasks([task], [state]).assignments.length > 0;
    // A volume claim is bound to the node of its task.
    return task.claims.length === 0 && others.some(canTake) ? "otherNode" : "sameNode";
  };
  return new Map(jobs.map((job) => [job.record, successorOf(job)]));
}

/** The uids of the schedules whose runs must not overlap. */
async function exclusiveSchedules(
  { scheduler }: Fleet,
  uids: readonly string[],
): Promise<ReadonlySet<string>> {
  const schedules = [...(await scheduler.schedules.load([...new Set(uids)])).values()];
  const isExclusive = ({ state, deletedAt }: (typeof schedules)[number]): boolean =>
    deletedAt === null &&
    readStored<{ spec?: { concurrencyPolicy?: string } }>(state, {}).spec?.concurrencyPolicy !==
      "Allow";
  return new Set(schedules.filter(isExclusive).map(({ uid }) => uid));
}

/** All nodes, as if each were ready and empty. They are read again only after a change. */
export async function knownNodes(fleet: Fleet): Promise<KnownNodes> {
  const { database } = fleet;
  const [row] = await database.exec(
    `select count(*) as count, coalesce(max(described_at), 0) as version,
        coalesce(sum(described_at % 1000000000), 0) as checksum
      from ${database.table("nodes")}`,
    [],
  );
  const version = Number(row?.version);
  const key = `${row?.count} ${row?.checksum}`;
  if (fleet.knownNodes?.key === key) return fleet.knownNodes;
  const records = await listNodes(fleet);
  const used = { cpuMillicores: 0, memoryBytes: 0 };
  const nodes = (await statesOf(fleet, records)).map((state: NodeState, i) => ({
    state: { ...state, isReady: true, used, capacity: roundedUp(state.capacity) },
    describedAt: records[i]?.describedAt ?? 0,
  }));
  fleet.knownNodes = { key, version, nodes };
  return fleet.knownNodes;
}

/** The capacity with its memory in whole GiB, because a machine's total varies between boots. */
const roundedUp = ({ cpuMillicores, memoryBytes }: Capacity): Capacity => ({
  cpuMillicores,
  memoryBytes: Math.ceil(memoryBytes / 2 ** 30) * 2 ** 30,
});

type Description = Pick<NodeRecord, "labels" | "engine" | "offers" | keyof Capacity>;

/** The `describedAt` of a node that registers, if other tasks can run on it than before. */
export async function newDescribedAt(
  fleet: Fleet,
  known: Description | undefined,
  described: Description,
): Promise<Instant | undefined> {
  const textOf = (node: Description): string =>
    JSON.stringify([
      node.labels,
      node.offers,
      roundedUp(node),
      readStored(node.engine, { kind: "" }).kind,
    ]);
  if (known !== undefined && textOf(known) === textOf(described)) return undefined;
  // The version must rise, also if this server's clock is behind another's.
  const [now, { version }] = [fleet.scheduler.now(), await knownNodes(fleet)];
  return now < version ? version + 1 : now;
}
