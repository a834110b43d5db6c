import {
  type JobKey,
  keyText,
  readJob,
  type StoredJob,
  type WorkState,
} from "@mesh/scheduler/control-plane";
import { format1KeyOf, isFormat1Id } from "../db/upgraded-database.ts";
import type { Fleet } from "../model/fleet.ts";
import { ANY_NAMESPACE, jobIdOf, parseTaskId, retiredIdOf } from "../model/job-ids.ts";
import { nameOf } from "../model/job-spec.ts";

/** The Jobs with these ids, as users and nodes know them. */
export async function loadJobs(
  fleet: Fleet,
  ids: readonly JobKey[],
): Promise<ReadonlyMap<string, StoredJob>> {
  const wanted = new Map(ids.map((key) => [keyText(key), key]));
  const found = new Map<string, StoredJob>();
  const load = async (keys: readonly JobKey[]): Promise<void> => {
    for (const record of await fleet.scheduler.jobs.load(keys)) {
      const { namespace } = record;
      const key = keyText({ namespace, id: retiredIdOf(record) });
      if (wanted.has(key)) found.set(key, record);
    }
  };
  const names = [...wanted.values()].map(({ namespace, id }) => ({
    namespace,
    id: nameOf({ id }),
  }));
  await load([...new Map(names.map((key) => [keyText(key), key])).values()]);
  await load([...wanted].flatMap(([text, key]) => (found.has(text) ? [] : [key])));
  for (const [text, key] of wanted) {
    const record = found.get(text) ?? (await format1Job(fleet, key));
    if (record !== undefined) found.set(text, record);
  }
  return found;
}

/** The Job that had this UUID in release 938587e. */
async function format1Job(
  { database, scheduler }: Fleet,
  { namespace, id }: JobKey,
): Promise<StoredJob | undefined> {
  const key = isFormat1Id(id) ? await format1KeyOf(database, id) : undefined;
  if (key === undefined || ![key.namespace, ANY_NAMESPACE].includes(namespace)) return undefined;
  const records = await scheduler.jobs.load([key, { ...key, id: `${key.id}.${id}` }]);
  return records.find((record) => jobIdOf(record) === id);
}

/**
 * Loads the Jobs of the tasks that a node reports. A cached record is used only if it assigns the
 * task to this node; otherwise another server may have changed the Job since.
 */
export async function jobsOfTasks(
  fleet: Fleet,
  node: string,
  taskIds: Iterable<string>,
): Promise<ReadonlyMap<string, StoredJob>> {
  const cached = new Map<string, StoredJob>();
  const others: JobKey[] = [];
  for (const { job, index } of Array.from(taskIds, parseTaskId)) {
    const record = fleet.placed.get(keyText(job));
    const isSure = record && stateOf(record)?.tasks[index]?.nodeId === node;
    if (isSure) cached.set(keyText(job), record);
    else others.push(job);
  }
  return new Map([...cached, ...(await loadJobs(fleet, others))]);
}

/** The Job with this id, or the newest one with this name that is not deleted. */
export async function findJob(
  fleet: Fleet,
  namespace: string,
  nameOrId: string,
): Promise<StoredJob | undefined> {
  if (nameOrId.includes(".")) {
    const key = { namespace, id: nameOrId };
    return (await loadJobs(fleet, [key])).get(keyText(key));
  }
  const [record] = await fleet.scheduler.jobs.load([{ namespace, id: nameOrId }]);
  if (record !== undefined && jobIdOf(record) === nameOrId) return record;
  const isGone = record === undefined || stateOf(record)?.job.deletedAt !== undefined;
  if (!isGone) return record;
  const earlier = await earlierJob(fleet, namespace, nameOrId);
  return earlier ?? format1Job(fleet, { namespace, id: nameOrId });
}

/** The newest Job that once had the name, and gave it to another. */
async function earlierJob(
  { scheduler }: Fleet,
  namespace: string,
  name: string,
): Promise<StoredJob | undefined> {
  const found = await scheduler.jobs.loadRenamed({ namespace, id: name });
  const kept = found.filter((job) => stateOf(job)?.job.deletedAt === undefined);
  return [...kept].sort((a, b) => b.createdAt - a.createdAt)[0];
}

/** The state of a Job, or `undefined` if it is unreadable. */
export function stateOf(record: StoredJob): WorkState | undefined {
  try {
    return readJob(record);
  } catch {
    return undefined;
  }
}
