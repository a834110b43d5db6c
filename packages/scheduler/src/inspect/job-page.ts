import { scheduleOfRun } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { explainJobReason, failureReasonOf, type JobStatus } from "@mesh/jobs";
import type { At, Attempt, JobPage, JobRow } from "@mesh/views";
import { readAttempts } from "../jobs/attempts.ts";
import { factsOf, readJob, startsOf, type WorkSpec, type WorkState } from "../model/job-state.ts";
import { dueAtOf } from "../model/phase.ts";
import { type JobKey, type JobRecord, keyText } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";
import type { JobFilter } from "../stores/filters.ts";
import { whyFacts } from "./why-schedule.ts";

// Jobs as the page shows them.

/** How a control plane names what its Jobs do, and finds what they printed. */
export interface Naming {
  /** What is done, for people. */
  readonly workOf: (record: JobRecord) => string;
  /** By which the output of an attempt is found. */
  readonly attemptId: (record: JobRecord, taskId: string) => string;
  /** The last line that an attempt has printed, where that is kept. */
  readonly lastLine?: ((attemptId: string) => Promise<string | undefined>) | undefined;
}

export const PLAIN: Naming = { workOf: ({ work }) => work, attemptId: (_, taskId) => taskId };

export const isoText = (at: Instant): At => new Date(at).toISOString();
const isoIfKnown = (at: Instant | undefined) => (at === undefined ? undefined : isoText(at));

/** How a Job went: from its first attempt that began to the end of all. */
interface Summary {
  readonly attempts?: number | undefined;
  /** Absent where the failure has a reason, such as a timeout. */
  readonly exitCode?: number | undefined;
  /** What its work said last, else why it ended. */
  readonly message: string;
  /** The last attempt, where its work left no message: what it printed may say more. */
  readonly silent?: string | undefined;
  readonly startedAt?: Instant | undefined;
  readonly endedAt?: Instant | undefined;
}

/** Of a Job that cannot be read, only why. */
export function summaryOf(record: JobRecord): Summary {
  try {
    const state = readJob(record);
    const { job, tasks } = state;
    const starts = startsOf(state);
    const ended = tasks.filter(({ finishedAt }) => finishedAt !== undefined);
    const reason = failureReasonOf(state);
    // An earlier attempt's message does not explain the last failure.
    const relevant = job.status === "failed" ? tasks.slice(-1) : [...tasks].reverse();
    const said = relevant.find((task) => task.message !== undefined)?.message;
    const cause = [reason && explainJobReason(reason), said].filter(Boolean).join(": ");
    return {
      attempts: starts.count,
      exitCode: reason === undefined ? job.lastExitCode : undefined,
      message: cause || whyEnded(job, ended),
      silent: said === undefined ? ended.at(-1)?.id : undefined,
      startedAt: starts.firstAt,
      endedAt: job.completedAt,
    };
  } catch (error) {
    return { message: (error as Error).message };
  }
}

/** Why a Job ended. Where it was not tried again, that no more attempts were left says nothing. */
function whyEnded({ reason }: WorkState["job"], ended: WorkState["tasks"]): string {
  const isOnlyOne = reason === "backoffLimit" && ended.length < 2;
  return reason === undefined || isOnlyOne ? "" : explainJobReason(reason);
}

/** The name of the schedule that made a run; it stays in the run's id when the schedule goes. */
function scheduleNameOf(record: JobRecord): string | undefined {
  if (record.scheduleUid === undefined) return undefined;
  return scheduleOfRun(record.id, factsOf(record).origin) ?? record.id;
}

/** What runs now, and after it the newest Jobs; or only Jobs that failed, the newest first. */
export async function jobRows(
  { store }: Runtime,
  naming: Naming,
  filter: JobFilter,
): Promise<readonly JobRow[]> {
  const [active, newest] = await Promise.all([
    filter.only === undefined ? store.listJobs({ ...filter, only: "active" }) : [],
    store.listJobs(filter),
  ]);
  const all = new Map([...active, ...newest].map((job) => [keyText(job), job]));
  return [...all.values()].map((job) => jobRow(job, naming));
}

export function jobRow(record: JobRecord, naming: Naming): JobRow {
  const { namespace, id, createdAt } = record;
  const { scheduledAt, startAt } = factsOf(record);
  const { attempts = 0, message, startedAt, endedAt } = summaryOf(record);
  const { group, priority } = JSON.parse(record.spec) as WorkSpec;
  return {
    namespace,
    id,
    work: naming.workOf(record),
    status: record.status as JobStatus,
    attempts,
    createdAt: isoText(createdAt),
    schedule: scheduleNameOf(record),
    startedAt: isoIfKnown(startedAt),
    endedAt: isoIfKnown(endedAt),
    startAt: isoIfKnown(startAt),
    occurrenceAt: isoIfKnown(scheduledAt),
    message: message || undefined,
    group,
    priority,
    dueAt: isoIfKnown(dueAtOf(record)),
  };
}

/** Everything about one Job, or nothing where its record is gone. */
export async function jobPage(
  runtime: Runtime,
  naming: Naming,
  key: JobKey,
): Promise<JobPage | undefined> {
  const [record] = await runtime.store.loadJobs([key]);
  return record && pageOfJob(runtime, naming, record);
}

export async function pageOfJob(
  runtime: Runtime,
  naming: Naming,
  record: JobRecord,
): Promise<JobPage> {
  const row = jobRow(record, naming);
  const state = readJob(record);
  const { input, backoffLimit } = state.job.spec;
  const tasks = await readAttempts(runtime.store, record);
  return {
    ...row,
    input,
    backoffLimit,
    exitCode: state.job.lastExitCode,
    list: tasks.map((task) => attemptOf(task, naming.attemptId(record, task.id))),
    why: [...(await whyItBegan(runtime, record, row)), ...whyItEnded(state)],
  };
}

function attemptOf(task: WorkState["tasks"][number], id: string): Attempt {
  const { actualStatus: status, createdAt, startedAt, finishedAt, exitCode, nodeId } = task;
  return {
    id,
    status,
    createdAt: isoText(createdAt),
    exitCode,
    message: task.message,
    node: nodeId,
    startedAt: isoIfKnown(startedAt),
    endedAt: isoIfKnown(finishedAt),
    failure: task.failureReason && explainJobReason(task.failureReason),
  };
}

async function whyItBegan(
  runtime: Runtime,
  record: JobRecord,
  { schedule, namespace, occurrenceAt, createdAt }: JobRow,
): Promise<readonly string[]> {
  const { origin = "", scheduledAt } = factsOf(record);
  if (schedule === undefined) return [`It was enqueued at ${createdAt}.`];
  if (origin !== "schedule" || scheduledAt === undefined) {
    const how = { trigger: "was triggered", rerun: "reruns an occurrence" }[
      origin.split(":")[0] as string
    ];
    return [
      `It ${how ?? "backfills an occurrence that had no run"}: ${occurrenceAt ?? createdAt}.`,
    ];
  }
  const options = { at: scheduledAt, works: [record.work] };
  const [why] = await whyFacts(runtime, { namespace, name: schedule }, options).catch(() => []);
  return why === undefined ? [] : [`${why}.`];
}

function whyItEnded({ job }: WorkState): readonly string[] {
  const { reason, status, spec } = job;
  if (reason === undefined) return [];
  const limit = spec.backoffLimit ?? 0;
  const attempts = limit === 0 ? "one attempt" : `${limit + 1} attempts`;
  const allowed = reason === "backoffLimit" ? `; backoffLimit ${limit} allows ${attempts}` : "";
  return [`It ${status}, because ${explainJobReason(reason)}${allowed}.`];
}
