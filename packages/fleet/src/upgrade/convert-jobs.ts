import type { ScheduleState } from "@mesh/concurrency";
import { parseQuantity } from "@mesh/declaration";
import {
  assignableAt,
  currentTask,
  isTerminalTask,
  type JobSpec,
  type JobState,
  parseJobState,
  type Task,
} from "@mesh/jobs";
import type { JobTemplate, RunFacts } from "@mesh/scheduler/engine";
import type { DatabaseSyncInstance } from "@photostructure/sqlite";
import { readStored } from "../db/json.ts";
import { UNLIMITED_DAYS } from "./upgraded-database.ts";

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
const MAP_IDS = `
  create table mesh_format1_jobs (
    id text primary key,
    namespace text not null,
    stored_id text not null) without rowid;

  insert into mesh_format1_jobs
  select id, namespace, case row_number() over namesakes when 1 then name else name || '.' || id end
  from format1.jobs
  window namesakes as (partition by namespace, name
    order by status in ('pending', 'running') desc, deleted_at is null desc,
      created_at desc, id desc);`;

const SELECT_JOBS = `
  select j.*, m.stored_id, s.schedule_json from format1.jobs j
  join mesh_format1_jobs m on m.id = j.id
  left join format1.schedules s on s.uid = j.schedule_uid`;

/** Why a task found no node is kept once it has ended; for a waiting one it is computed anew. */
const SELECT_TASKS = `
  select task_json, coalesce(message, case when not live then unplaced end) as message
  from format1.tasks where job_id = ? order by attempt`;

const INSERT_JOB = `
  insert into mesh_jobs (namespace, id, version, work, status, spec, created_at, due_at, wake_at,
    worker, history, schedule_uid, run)
  values (:namespace, :id, 1, :work, :status, :spec, :createdAt, :dueAt, :wakeAt,
    :worker, :history, :scheduleUid, :run)`;

/** The stored `due_at` of a Job that is on a node, by the desired status of its task. */
const ON_NODE = { running: 8.64e15, removed: 8.64e15 - 1 };
const MAX_MESSAGE_BYTES = 4096;

/** Copies all Jobs with their attempts, and returns a warning for each unreadable one. */
export function convertJobs(database: DatabaseSyncInstance): readonly string[] {
  database.exec(MAP_IDS);
  const selectJobs = database.prepare(SELECT_JOBS);
  const selectTasks = database.prepare(SELECT_TASKS);
  const insertJob = database.prepare(INSERT_JOB);
  const warnings: string[] = [];
  for (const row of selectJobs.iterate() as Iterable<JobRow>) {
    const tasks = selectTasks.all(row.id) as readonly TaskRow[];
    let columns: StateColumns;
    try {
      columns = stateColumns(
        row,
        parseJobState({ ...JSON.parse(row.job_json), tasks: tasks.map(taskOf) }),
      );
    } catch (error) {
      warnings.push(`Job ${row.namespace}/${row.name} is unreadable: ${(error as Error).message}`);
      columns = unreadableColumns(row);
    }
    insertJob.run({
      namespace: row.namespace,
      id: row.stored_id,
      status: row.status,
      createdAt: row.created_at,
      scheduleUid: row.schedule_uid,
      run: JSON.stringify(runFacts(row)),
      ...columns,
    });
  }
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

interface StateColumns {
  readonly work: string;
  readonly spec: string;
  readonly history: string;
  readonly worker: string | null;
  readonly dueAt: number | null;
  readonly wakeAt: number | null;
}

function stateColumns(row: JobRow, state: JobState): StateColumns {
  const { stored_id: id } = row;
  const { spec, ...job } = state.job;
  const converted = convertSpec(row.namespace, spec);
  const tasks = state.tasks.map((task, index) => ({
    ...task,
    id: `${id}-${index + 1}`,
    jobId: id,
  }));
  const { nodeId = null, actualStatus, desiredStatus } = currentTask(state);
  const worker = isTerminalTask(actualStatus) ? null : nodeId;
  const expiresAt =
    job.completedAt === undefined ? null : job.completedAt + UNLIMITED_DAYS * 86_400_000;
  return {
    work: converted.work,
    spec: JSON.stringify(converted),
    history: JSON.stringify({ job: { ...job, id, taskIds: tasks.map((task) => task.id) }, tasks }),
    worker,
    dueAt: worker === null ? (assignableAt(state) ?? null) : ON_NODE[desiredStatus],
    wakeAt: row.wake_at ?? expiresAt,
  };
}

/** The Job stays listed with its problem until it is deleted, as in the old release. */
function unreadableColumns({ namespace, job_json: history }: JobRow): StateColumns {
  const spec = convertSpec(namespace, { image: "" });
  return {
    work: spec.work,
    spec: JSON.stringify(spec),
    history,
    worker: null,
    dueAt: null,
    wakeAt: null,
  };
}

function taskOf({ task_json, message }: TaskRow): Task {
  const task = JSON.parse(task_json) as Task;
  if (message === null) return task;
  // The old limit counted characters.
  const { read } = new TextEncoder().encodeInto(message, new Uint8Array(MAX_MESSAGE_BYTES));
  return { ...task, message: message.slice(0, read) };
}

function runFacts({ id: uid, origin, occurrence_at, created_at, schedule_json }: JobRow): RunFacts {
  if (origin === null) return { uid };
  const spec = readStored<ScheduleState | null>(schedule_json ?? undefined, null)?.spec;
  const { successfulJobsHistoryLimit: succeeded, failedJobsHistoryLimit: failed } = spec ?? {};
  const history = (succeeded ?? failed) === undefined ? undefined : { succeeded, failed };
  return { uid, origin, scheduledAt: occurrence_at ?? created_at, history };
}
