import { isTerminalTask } from "@mesh/jobs";
import type { JobView, TaskView } from "@mesh/protocol";
import { isActive, isDue, type JobFilter, type StoredJob } from "@mesh/scheduler/control-plane";
import * as v from "valibot";
import {
  keyNumber,
  keyString,
  type Page,
  type PageQuery,
  pageInMemory,
  pager,
} from "../db/paging.ts";
import type { Fleet } from "../model/fleet.ts";
import { nameOf } from "../model/job-spec.ts";
import { jobView } from "../model/job-views.ts";
import { requireNode, silentNodes } from "../nodes/registry.ts";
import { whyWaiting } from "../placement/unschedulable.ts";
import { findJob } from "../resources/job-lookup.ts";
import { requireNamespace } from "../resources/namespaces.ts";
import { outputTails } from "./logs.ts";

const JOBS = pager("Jobs", v.object({ createdAt: keyNumber, id: keyString }));
const TASKS = pager("tasks", v.object({ createdAt: keyNumber, id: keyString, attempt: keyNumber }));
const NODE_TASKS = pager("a node's tasks", keyString);

type TaskQuery = PageQuery & { readonly job?: string | undefined };

/** Jobs of a namespace, the newest first; those that are being deleted are left out. */
export async function readJobViews(
  fleet: Fleet,
  namespace: string,
  query: PageQuery & Pick<JobFilter, "only" | "since">,
): Promise<Page<JobView>> {
  await requireNamespace(fleet, namespace);
  const { only, since, limit } = query;
  const after = JOBS.after(query);
  const records = await fleet.scheduler.jobs.list({
    namespace,
    only,
    since,
    after,
    limit: limit + 1,
  });
  const page = JOBS.page(records, query, ({ createdAt, id }) => ({ createdAt, id }));
  const items = page.items.map(jobView).filter(({ state }) => state.job.deletedAt === undefined);
  return { ...page, items };
}

/** The tasks of a Job, or of all Jobs, the newest first. */
export async function readTasks(
  fleet: Fleet,
  namespace: string,
  query: TaskQuery,
): Promise<Page<TaskView>> {
  await requireNamespace(fleet, namespace);
  const page = TASKS.page(
    await taskRows(fleet, namespace, query),
    query,
    ({ record, attempt }) => ({
      createdAt: record.createdAt,
      id: record.id,
      attempt,
    }),
  );
  const now = fleet.scheduler.now();
  const waiting = page.items.map(({ record }) => record).filter((record) => isDue(record, now));
  const why = await whyWaiting(fleet, [...new Set(waiting.map(({ work }) => work))]);
  const turns = await turnsOf(fleet, page.items);
  const silent = await silentNodes(fleet);
  const tails = await outputTails(
    fleet,
    page.items.flatMap(({ task }) => task?.id ?? []),
  );
  const items = page.items.flatMap(({ record, attempt, task }) => {
    if (task === undefined) return [];
    const isPending = task.actualStatus === "pending";
    const turn = isPending && waitsForTurn(record) ? turns.get(record.scheduleUid) : undefined;
    const isSilent = !isTerminalTask(task.actualStatus) && silent.has(task.nodeId ?? "");
    const silence = isSilent
      ? `its node ${task.nodeId} sends no heartbeat; see mesh status`
      : undefined;
    const message = turn ?? task.message ?? (isPending ? why.get(record.work)?.why : silence);
    const output = tails.get(task.id);
    return {
      namespace,
      jobName: nameOf(record),
      attempt,
      task,
      ...(message === undefined ? {} : { message }),
      ...(turn === undefined ? {} : { waitsForTurn: true as const }),
      ...(output === undefined ? {} : { output }),
    };
  });
  return { ...page, items };
}

const waitsForTurn = (record: StoredJob): boolean =>
  record.status === "pending" && !isActive(record);

/** Why the waiting runs among these rows wait, by schedule, because all wait for the same run. */
async function turnsOf(
  { scheduler }: Fleet,
  rows: readonly TaskRow[],
): Promise<ReadonlyMap<string | undefined, string | undefined>> {
  const turns = new Map<string | undefined, string | undefined>();
  for (const { record } of rows) {
    if (!waitsForTurn(record) || turns.has(record.scheduleUid)) continue;
    const why = await scheduler.schedules.explainTurn(record);
    turns.set(record.scheduleUid, why?.replace(record.id, "it"));
  }
  return turns;
}

/** An unreadable Job has a row without a task, so that a cursor can move past it. */
interface TaskRow {
  readonly record: StoredJob;
  readonly attempt: number;
  readonly task?: TaskView["task"];
}

async function taskRows(
  fleet: Fleet,
  namespace: string,
  query: TaskQuery,
): Promise<readonly TaskRow[]> {
  const after = TASKS.after(query);
  const isRemaining = ({ record, attempt }: TaskRow): boolean =>
    after === undefined || (record.createdAt === after.createdAt && attempt < after.attempt);
  if (query.job !== undefined) {
    const record = await findJob(fleet, namespace, query.job);
    return record === undefined ? [] : rowsOf(record).filter(isRemaining);
  }
  // The previous page may have ended between two attempts of one Job.
  const begun = after ? await fleet.scheduler.jobs.load([{ namespace, id: after.id }]) : [];
  const older = await fleet.scheduler.jobs.list({ namespace, after, limit: query.limit + 1 });
  return [...begun.flatMap(rowsOf).filter(isRemaining), ...older.flatMap(rowsOf)];
}

function rowsOf(record: StoredJob): readonly TaskRow[] {
  const { tasks } = jobView(record).state;
  if (tasks.length === 0) return [{ record, attempt: 0 }];
  return tasks.map((task, index) => ({ record, attempt: index + 1, task })).reverse();
}

/** The tasks that a node has now, the oldest first. */
export async function readNodeTasks(
  fleet: Fleet,
  node: string,
  query: PageQuery,
): Promise<Page<TaskView>> {
  await requireNode(fleet, node);
  const keyOf = (record: StoredJob): string =>
    `${String(record.createdAt).padStart(16, "0")} ${record.namespace}/${record.id}`;
  const page = pageInMemory(NODE_TASKS, await fleet.scheduler.assignments.list(node), query, keyOf);
  const items = page.items.flatMap((record) => {
    const { tasks } = jobView(record).state;
    const task = tasks.at(-1);
    if (task === undefined) return [];
    return { namespace: record.namespace, jobName: nameOf(record), attempt: tasks.length, task };
  });
  return { ...page, items };
}
