import {
  type Decision,
  explainDecision,
  explainOccurrence,
  explainReason,
  type Outcome,
  type OutcomeReason,
  parseEvidence,
  replayDecision,
  resolveOccurrence,
  type ScheduleSpec,
  type ScheduleState,
} from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { explainJobReason, failureReasonOf } from "@mesh/jobs";
import { factsOf, readJob, startsOf, type WorkState } from "../model/job-state.ts";
import type { JobRecord, ScheduleKey, ScheduleRecord } from "../model/records.ts";
import { type JobTemplate, scheduleFields, stateOf } from "../model/schedule.ts";
import { decodeOutcome } from "../model/values.ts";
import type { Runtime } from "../runtime/context.ts";
import { decideFacts } from "../schedules/decide.ts";
import { pauseText, unknownSchedule } from "../schedules/edit.ts";
import type { ListedRun } from "../stores/filters.ts";
import { beginningOf, explainRun, explainWaitOf, MINUTE, utc } from "./why-run.ts";

/** A schedule, as listed by `schedules`. */
export interface ScheduleView {
  /** Distinguishes schedules that reused a name. */
  readonly uid: string;
  readonly namespace: string;
  readonly name: string;
  readonly key?: string | undefined;
  /** Set with `key`: it stands for the name and key in run ids and in the `after` cursor. */
  readonly id?: string | undefined;
  /** Whose `sync` manages it. */
  readonly owner?: string | undefined;
  readonly spec: ScheduleSpec;
  readonly jobTemplate: JobTemplate;
  readonly createdAt: Date;
  /** The next evaluation time; absent while suspended or waiting for a run to finish. */
  readonly nextAt?: Date | undefined;
  readonly waitsForRun: boolean;
  /** The error that prevents the schedule from being evaluated. */
  readonly problem?: string | undefined;
}

export function scheduleView(record: ScheduleRecord): ScheduleView {
  const { uid, namespace, name, template, wakeAt, waitsForRun, problem } = record;
  const { declaredName = name, key, owner } = record;

  // As it is stored: one that cannot be decided is listed, too, with its problem.
  const { spec, createdAt } = JSON.parse(record.state) as ScheduleState;
  const declared = { name: declaredName, key };
  return {
    uid,
    namespace,
    name,
    spec,
    ...(key !== undefined && { ...declared, id: name, spec: { ...spec, ...declared } }),
    ...present({ owner }),
    jobTemplate: JSON.parse(template) as JobTemplate,
    createdAt: new Date(createdAt),
    ...(wakeAt === undefined || waitsForRun ? {} : { nextAt: new Date(wakeAt) }),
    waitsForRun,
    ...(problem === undefined ? {} : { problem }),
  };
}

/** The outcome of one occurrence, or of consecutive occurrences without a run. */
export interface RunView {
  readonly namespace: string;
  readonly schedule: string;
  readonly key?: string | undefined;
  /** `create` if a run was created, otherwise why none was. */
  readonly outcome: "create" | "skip" | "supersede" | "expire";
  readonly reason: string;
  readonly origin: string;
  readonly firstAt: Date;
  readonly lastAt: Date;
  readonly count: number;
  readonly countIsExact: boolean;
  readonly decidedAt: Date;
  readonly jobId?: string | undefined;
  readonly status?: WorkState["job"]["status"] | undefined;
  readonly attempts?: number | undefined;
  readonly exitCode?: number | undefined;
  /** The message of the last finished attempt, such as its error. */
  readonly message?: string | undefined;
  /** When the first attempt began. */
  readonly startedAt?: Date | undefined;
  readonly endedAt?: Date | undefined;
}

export function runView({ row, namespace, schedule, declaredName, key, job }: ListedRun): RunView {
  const { firstAt, lastAt, decidedAt, scheduleUid: _, finalStatus, finalExitCode, ...rest } = row;
  const status = finalStatus as RunView["status"];
  const result = job === undefined ? { status, exitCode: finalExitCode } : knownResult(job);
  return {
    namespace,
    ...scheduleFields({ name: schedule, declaredName, key }),
    ...rest,
    firstAt: new Date(firstAt),
    lastAt: new Date(lastAt),
    decidedAt: new Date(decidedAt),
    ...present(result),
  };
}

/** Of a Job that a newer release wrote, the columns say at least something. */
function knownResult(job: JobRecord) {
  try {
    const begun = startsOf(readJob(job)).firstAt;
    return { ...resultOf(job), startedAt: begun === undefined ? undefined : new Date(begun) };
  } catch {
    return { status: job.status as RunView["status"] };
  }
}

/** A Job's status and attempts. */
export interface JobDetails {
  readonly namespace: string;
  readonly id: string;
  readonly work: string;
  readonly input?: unknown;
  readonly group?: string | undefined;
  readonly priority?: number | undefined;
  readonly status: WorkState["job"]["status"];
  readonly attempts: number;
  readonly createdAt: Date;
  /** When the last attempt began. */
  readonly startedAt?: Date | undefined;
  readonly endedAt?: Date | undefined;
  /** The message of the last finished attempt, such as its error. */
  readonly message?: string | undefined;
  /** What the handler of a definition returned. */
  readonly result?: unknown;
  /** Why that could not be stored. The Job has succeeded all the same. */
  readonly resultError?: string | undefined;
  /** The Jobs that had to succeed first. */
  readonly after?: readonly string[] | undefined;
}

export function jobDetails(record: JobRecord): JobDetails {
  const { namespace, id, work, createdAt } = record;
  const { status, attempts, startedAt, endedAt, message } = resultOf(record);
  const { input, group, priority } = readJob(record).job.spec;
  const { value: result, error: resultError } = decodeOutcome(record.result);
  return {
    namespace,
    id,
    work,
    status,
    attempts,
    createdAt: new Date(createdAt),
    ...present({ result, resultError, after: factsOf(record).after }),
    ...present({ input, group, priority, startedAt, endedAt, message }),
  };
}

function resultOf(record: JobRecord) {
  const state = readJob(record);
  const { status, lastExitCode: exitCode, completedAt } = state.job;
  const reason = failureReasonOf(state);
  const latest = [...state.tasks].reverse();
  const task = latest.find(({ startedAt }) => startedAt !== undefined);
  return {
    status,
    attempts: startsOf(state).count,
    exitCode,
    message:
      latest.find(({ finishedAt }) => finishedAt !== undefined)?.message ??
      (reason && explainJobReason(reason)),
    startedAt: task?.startedAt === undefined ? undefined : new Date(task.startedAt),
    endedAt: completedAt === undefined ? undefined : new Date(completedAt),
  };
}

function present<T extends object>(value: T): { [K in keyof T]?: Exclude<T[K], undefined> } {
  return Object.fromEntries(Object.entries(value).filter(([, member]) => member !== undefined)) as {
    [K in keyof T]?: Exclude<T[K], undefined>;
  };
}

/** How a run that somebody asked for came to be. */
const DID: Readonly<Record<string, string>> = {
  trigger: "was triggered",
  backfill: "backfilled it",
};

/**
 * What became of an occurrence of a schedule, and why, in a sentence or two; without `at`, what the
 * schedule would decide now, fact by fact.
 */
export async function explainWhy(...question: Parameters<typeof whyFacts>): Promise<string> {
  return (await whyFacts(...question)).join("; ");
}

/** The same as single facts: of the occurrence, then of each of its runs. */
export async function whyFacts(
  runtime: Runtime,
  key: ScheduleKey,
  options: { readonly at?: Instant | undefined; readonly works?: readonly string[] | undefined },
): Promise<readonly string[]> {
  const { store, zones, keep } = runtime;
  const { at, works } = options;
  const { record, decision } = await decideDry(runtime, key);
  const pause = await store.pause();
  const held = pause && `all schedules are suspended ${pauseText(pause)}`;
  if (at === undefined) {
    return [[held, explainDecision(decision, { zones })].filter(Boolean).join("\n")];
  }
  const { minute, run, others } = await rowsAt(runtime, record, at);
  const decisions = run === undefined ? [] : await decisionsAt(runtime, run);
  const isForgotten =
    run === undefined && minute < store.now() - keep.ledgerMs && minute > stateOf(record).createdAt;
  const isDue = run === undefined && decision.outcomes.some((one) => isFinal(one, minute));
  const sentence = isDue
    ? `${utc(minute)}: it is due, and ${held ?? "about to be decided"}`
    : run !== undefined && decisions.length === 0
      ? explainRow(run, minute)
      : explainOccurrence([...decisions, decision], minute, { zones });
  const isCreated = run?.row.outcome === "create";
  const wait = isCreated ? await explainWaitOf(runtime, run) : undefined;
  return [
    isForgotten || sentence === undefined
      ? `${utc(minute)}: its outcome is no longer kept`
      : [sentence, wait].filter(Boolean).join("; "),
    ...(isCreated ? [explainRun(run, works)] : []),
    ...others.map((one) => {
      const [kind = ""] = one.row.origin.split(":");
      const end = `${explainRun(one, works)}${beginningOf(one)}`;
      return `${one.row.jobId} ${DID[kind] ?? "reran it"}: ${end}`;
    }),
  ];
}

/** The occurrence that `at` refers to, its ledger row, and the rows of runs requested for it. */
async function rowsAt({ store, zones }: Runtime, record: ScheduleRecord, at: Instant) {
  const { spec } = stateOf(record);
  const since = Math.floor(at / MINUTE) * MINUTE;
  const filter = { scheduleUid: record.uid, since, until: since + MINUTE - 1, limit: 200 };
  const rows = [...(await store.listRuns(filter))].reverse();
  const decided = rows.filter(({ row }) => row.origin === "schedule");
  // An exact match holds even if the timing was edited since.
  const minute = decided.some(({ row }) => row.lastAt === at)
    ? at
    : resolveOccurrence(spec, at, { zones });
  // An interval can enclose other rows, such as an excluded date: the innermost ends first.
  const run = decided.find(({ row }) => row.firstAt <= minute && minute <= row.lastAt);
  const isRelated = ({ row }: ListedRun) =>
    spec.everySeconds === undefined || row.lastAt === minute || row.origin.startsWith("trigger:");
  return { minute, run, others: rows.filter((one) => !decided.includes(one) && isRelated(one)) };
}

/** Whether a decision settles what becomes of this minute. */
function isFinal(one: Outcome, minute: Instant): boolean {
  if (one.outcome === "hold") return false;
  return one.outcome === "create"
    ? one.at === minute
    : one.firstAt <= minute && minute <= one.lastAt;
}

/** What the ledger says by itself: of an edit, or when the evidence is no longer kept. */
function explainRow({ row }: ListedRun, minute: Instant): string {
  const { outcome, jobId, reason, firstAt, lastAt, count, countIsExact } = row;
  if (outcome === "create") return `${utc(minute)}: created ${jobId}`;
  const why = `because ${explainReason(reason as OutcomeReason)}`;
  if (minute === firstAt || minute === lastAt) return `${utc(minute)}: nothing, ${why}`;
  const all = `${countIsExact ? "the" : "over"} ${count} from ${utc(firstAt)} to ${utc(lastAt)}`;
  return `${utc(minute)}: nothing; of ${all} none ran, each ${why}`;
}

/** What would be decided now; nothing is stored. */
async function decideDry(
  runtime: Runtime,
  key: ScheduleKey,
): Promise<{ readonly record: ScheduleRecord; readonly decision: Decision }> {
  return runtime.store.editSchedule(key, (facts) => {
    if (facts === undefined) throw unknownSchedule(key);
    const { decision } = decideFacts(runtime, facts, runtime.store.now());
    return { answer: { record: facts.record, decision } };
  });
}

async function decisionsAt({ store }: Runtime, { row }: ListedRun): Promise<readonly Decision[]> {
  const { scheduleUid, decidedAt } = row;
  const texts = await store.listEvidence(scheduleUid, { from: decidedAt, through: decidedAt });
  return texts.map((text) => replayDecision(parseEvidence(JSON.parse(text))));
}
