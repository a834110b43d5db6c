import { foldWord, nearestName } from "@mesh/input";
import type { GroupName } from "@mesh/views";
import { countJobs, findJobs } from "../inspect/list.ts";
import { resolveFilter } from "../inspect/queue-names.ts";
import { groupKeyOf, groupOfKey, NO_GROUP } from "../model/flow-keys.ts";
import { flowOf } from "../model/job-state.ts";
import { takeCensus } from "../monitor/census.ts";
import type { Runtime } from "../runtime/context.ts";

/** How many of the newest Jobs supply names, beside the queued and the running ones. */
const RECENT_JOBS = 200;

/**
 * The `wanted` group if a Job of the queue has it, or else the group that its name most likely
 * means, if any. Every read is bounded, so a small group behind very many newer Jobs can be missed.
 */
export async function findNearestGroup(
  runtime: Runtime,
  queue: string,
  wanted: GroupName,
): Promise<GroupName | undefined> {
  const { store } = runtime;
  const filter = await resolveFilter(runtime, { queue });
  const { works = [] } = filter;
  const own = { ...filter, namespace: wanted.namespace, group: wanted.name, limit: 1 };
  if ((await findJobs(runtime, own)).records.length > 0) return wanted;

  const counts = await countJobs(store, undefined);
  const queued = new Map(works.map((work) => [work, counts[work]?.pending ?? 0]));
  const censuses = await takeCensus(store.monitor, queued);
  const leases = (await store.flow.leases()).filter(({ work }) => queued.has(work));
  const { records } = await findJobs(runtime, { ...filter, limit: RECENT_JOBS });
  const rows = [...censuses.values()].flatMap((census) => census.rows);
  const keys = new Set([...rows, ...leases, ...records.map(flowOf)].map((one) => one.groupKey));
  if (keys.has(groupKeyOf(wanted.namespace, wanted.name))) return wanted;
  keys.delete(NO_GROUP);
  return nearestOf(wanted, Array.from(keys, groupOfKey));
}

function nearestOf(wanted: GroupName, groups: readonly GroupName[]): GroupName | undefined {
  const names = groups.map(({ name }) => name);
  // `nearestName` gives up on a long name, and a group's name is often a long id.
  const folded = foldWord(wanted.name);
  const name =
    names.find((one) => foldWord(one.trim()) === folded) ?? nearestName(wanted.name, names);
  const named = groups.filter((group) => group.name === name);
  return named.find(({ namespace }) => namespace === wanted.namespace) ?? named[0];
}
