import type { DatabaseSync } from "node:sqlite";
import type { ScheduleState } from "@mesh/concurrency";
import { parseQuantity } from "@mesh/declaration";
import { type JobSpec, type JobState, parseJobState, type Task } from "@mesh/jobs";
import type { JobTemplate } from "@mesh/scheduler";
import type { ImportedJob, ImportOperations, JobFacts } from "@mesh/scheduler/control-plane";
import { readStored } from "../db/json.ts";
import { readBatches } from "./format1-file.ts";

/** The longest retention that can be configured. */
export const UNLIMITED_DAYS = 100_000;

interface JobRow {
  readonly id: string;
  readonly stored_id: string;
  readonly namespace: string;
  readonly name: string;
  readonly status: string;
  readonly job_json: string;
  readonly schedule_uid: string | null;
  readonly schedule_json: string | null;
  readonly origin: string | null;
  readonly occurrence_at: number | null;
  readonly wake_at: number | null;
  readonly created_at: number;
}

interface TaskRow {
  readonly task_json: string;
  readonly message: string | null;
}

/** Of Jobs with the same name, the active or else the newest one is stored under that name. */
export const SELECT_STORED_IDS = `
  select id, namespace, case row_number() over namesakes when 1 then name else name || '.' || id end
  from format1.jobs
  window namesakes as (partition by namespace, name
    order by status in ('pending', 'running') desc, deleted_at is null desc,
      created_at desc, id desc)`;

const MAP_IDS = `
  create temp table job_ids (
    id text primary key,
    namespace text not null,
    stored_id text not null,
    unique (namespace, stored_id));

  insert into job_ids ${SELECT_STORED_IDS}`;

const SELECT_JOBS = `
  select j.*, m.stored_id, s.schedule_json from format1.jobs j
  join job_ids m on m.id = j.id
  left join format1.schedules s on s.uid = j.schedule_uid`;

/** Why a task found no node is kept once it has ended; for a waiting one it is computed anew. */
const SELECT_TASKS = `
  select task_json, coalesce(message, case when not live then unplaced end) as message
  from format1.tasks where job_id = ? order by attempt`;

const MAX_MESSAGE_BYTES = 4096;

/** Copies all Jobs with their attempts, and returns a warning for each unreadable one. */
export async function convertJobs(
  source: DatabaseSync,
  target: ImportOperations,
): Promise<readonly string[]> {
  source.exec(MAP_IDS);
  const selectTasks = source.prepare(SELECT_TASKS);
  const warnings: string[] = [];
  const convert = (row: JobRow): ImportedJob => {
    const { namespace } = row;
    const tasks = selectTasks.all(row.id) as unknown as readonly TaskRow[];
    const job = {
      namespace,
      id: row.stored_id,
      status: row.status,
      createdAt: row.created_at,
      scheduleUid: row.schedule_uid ?? undefined,
      facts: runFacts(row),
    };
    try {
      const state = parseJobState({ ...JSON.parse(row.job_json), tasks: tasks.map(taskOf) });
      return { ...job, ...convertState(row, state) };
    } catch (error) {
      warnings.push(`Job ${namespace}/${row.name} is unreadable: ${(error as Error).message}`);
      // The Job stays listed with its problem until it is deleted, as in the old release.
      return { ...job, spec: convertSpec(namespace, { image: "" }), state: row.job_json };
    }
  };
  for (const rows of readBatches<JobRow>(source, SELECT_JOBS)) await target.jobs(rows.map(convert));
  return warnings;
}

/** A spec in its stored form. Unlike a new Job's, it is not subject to today's size limits. */
export function convertSpec(namespace: string, spec: Omit<JobSpec, "name">): JobTemplate {
  const { image, command, environment, resources, secrets, placement, volumeClaims, ...policy } =
    spec;
  const input = { image, command, environment, resources, secrets, placement, volumeClaims };
  const { cpu, memory } = resources ?? {};
  const work = JSON.stringify([
    namespace,
    cpu === undefined ? 0 : parseQuantity(cpu, "cpu").millicores,
    memory === undefined ? 0 : parseQuantity(memory, "memory").bytes,
    (placement ?? []).map(({ key, operator, value }) => [
      key,
      operator === "equals" ? "=" : "!=",
      value,
    ]),
    [...new Set(volumeClaims?.map(({ claim }) => claim))].sort(),
  ]);
  return { ...policy, work, input, countsLost: true };
}

function convertState(
  row: JobRow,
  state: JobState,
): Pick<ImportedJob, "spec" | "state" | "wakeAt"> {
  const { stored_id: id } = row;
  const { job } = state;
  const tasks = state.tasks.map((task, index) => ({
    ...task,
    id: `${id}-${index + 1}`,
    jobId: id,
  }));
  const expiresAt =
    job.completedAt === undefined ? undefined : job.completedAt + UNLIMITED_DAYS * 86_400_000;
  return {
    spec: convertSpec(row.namespace, job.spec),
    state: { ...state, job: { ...job, id, taskIds: tasks.map((task) => task.id) }, tasks },
    wakeAt: row.wake_at ?? expiresAt,
  };
}

function taskOf({ task_json, message }: TaskRow): Task {
  const task = JSON.parse(task_json) as Task;
  if (message === null) return task;
  // The old limit counted characters.
  const { read } = new TextEncoder().encodeInto(message, new Uint8Array(MAX_MESSAGE_BYTES));
  return { ...task, message: message.slice(0, read) };
}

function runFacts({ id: uid, origin, occurrence_at, created_at, schedule_json }: JobRow): JobFacts {
  if (origin === null) return { uid };
  const spec = readStored<ScheduleState | null>(schedule_json ?? undefined, null)?.spec;
  const { successfulJobsHistoryLimit: succeeded, failedJobsHistoryLimit: failed } = spec ?? {};
  const history = (succeeded ?? failed) === undefined ? undefined : { succeeded, failed };
  return { uid, origin, scheduledAt: occurrence_at ?? created_at, history };
}
