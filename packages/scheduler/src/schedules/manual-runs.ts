import { baseOf } from "@mesh/concurrency";
import {
  backfillName,
  mayHaveSeconds,
  rerunName,
  scheduleOfRun,
  secondsSuffix,
  triggerName,
} from "@mesh/concurrency/internal";
import { timetable } from "@mesh/cron";
import type { Instant } from "@mesh/input";
import { createJob } from "@mesh/jobs";
import { blockRuns } from "../jobs/blocked-runs.ts";
import { recordOfJob } from "../jobs/enqueue.ts";
import { keyHolders } from "../jobs/insert.ts";
import { givenSpecOf } from "../jobs/late-defaults.ts";
import { rangeError } from "../model/errors.ts";
import { decodeInput, MAX_INPUT_BYTES } from "../model/input.ts";
import {
  factsOf,
  flowOf,
  historyOf,
  newRecord,
  readJob,
  requestedDeadlineOf,
  startsOf,
  type WorkSpec,
} from "../model/job-state.ts";
import type {
  JobKey,
  JobRecord,
  LedgerRecord,
  ScheduleChange,
  ScheduleFacts,
  ScheduleKey,
  ScheduleRecord,
} from "../model/records.ts";
import { stateOf } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import { randomId } from "../runtime/ids.ts";
import type { RunFilter } from "../stores/listing.ts";
import { templateOf } from "./decide.ts";
import { editSchedule, unknownSchedule } from "./edit.ts";

// Triggers, reruns and backfills. Each run has its own ledger row, beside that of its occurrence.

/** A run that is to be made. */
interface ExtraRun {
  readonly jobId: string;
  readonly origin: string;
  readonly at: Instant;
}

const MAX_RUN_NAME = 63;

/** A backfill or rerun. Its random id is shortened if the seconds would not fit in the name. */
function requestedRun(
  kind: "backfill" | "rerun",
  schedule: string,
  run: { readonly id: string; readonly at: Instant; readonly hasSeconds: boolean },
): ExtraRun {
  const { id, at, hasSeconds } = run;
  const name = (kind === "rerun" ? rerunName : backfillName)(schedule, id, at);
  const jobId = hasSeconds ? name + secondsSuffix(at) : name;
  if (jobId.length <= MAX_RUN_NAME) return { jobId, origin: `${kind}:${id}`, at };
  return requestedRun(kind, schedule, { ...run, id: id.slice(0, MAX_RUN_NAME - jobId.length) });
}

/** Starts a run now, whatever the policy says; afterwards it counts as active. */
export function trigger(runtime: Runtime, key: ScheduleKey, id: string): Promise<string> {
  const trace = runtime.telemetry?.trace();
  return editSchedule(runtime, key, (facts, now) => {
    const run = { jobId: triggerName(key.name, id), origin: `trigger:${id}`, at: now };
    return { answer: run.jobId, change: extraRuns(runtime, facts, [run], now, trace) };
  });
}

/** Repeats an occurrence. The handler gets its time as `scheduledAt`. */
function rerun(runtime: Runtime, key: ScheduleKey, at: Instant, id: string): Promise<string> {
  const trace = runtime.telemetry?.trace();
  return editSchedule(runtime, key, (facts, now) => {
    const hasSeconds = mayHaveSeconds(stateOf(facts.record).spec);
    const run = requestedRun("rerun", key.name, { id, at, hasSeconds });
    return {
      answer: run.jobId,
      change: underPolicy(facts, extraRuns(runtime, facts, [run], now, trace)),
    };
  });
}

/** Repeats a run or any other Job. Returns the id of the new Job. */
export async function rerunJob(runtime: Runtime, key: JobKey): Promise<string> {
  const [record] = await runtime.store.loadJobs([key]);
  if (record !== undefined && record.scheduleUid === undefined) return repeatJob(runtime, record);
  const { schedule, at } = await occurrenceOf(runtime, key, record);
  return rerun(runtime, schedule, at, randomId(8));
}

/** Why `rerunJob` would refuse a stored Job now, and what to do; undefined if it would not. */
export async function rerunRefusal(
  { store }: Runtime,
  record: JobRecord,
): Promise<string | undefined> {
  if (record.scheduleUid !== undefined) {
    const [schedule] = await store.listSchedules({ uid: record.scheduleUid, limit: 1 });
    return schedule ? undefined : "its schedule was removed; enqueue a new Job";
  }
  if (mayLackDependencies(record)) {
    return "it never started, so its dependencies may not have succeeded; enqueue a new Job";
  }
  const [holder] = factsOf(record).unique === undefined ? [] : await keyHolders(store, [record]);
  return holder && `its key is in use by the Job ${holder.id}; wait for that Job or cancel it`;
}

/** A rerun has no `after`, so it must not repeat a Job that its dependencies never let start. */
const mayLackDependencies = (record: JobRecord): boolean =>
  factsOf(record).after !== undefined && startsOf(readJob(record)).count === 0;

/** The schedule and the instant of a run: of its record, or of the ledger when that is gone. */
async function occurrenceOf(
  { store }: Runtime,
  { namespace, id }: JobKey,
  record: JobRecord | undefined,
): Promise<{ readonly schedule: ScheduleRecord; readonly at: Instant }> {
  const unknown = rangeError("notFound", `there is no run ${id} in ${namespace}`);
  const name = scheduleOfRun(id);
  const filter = record === undefined ? { namespace, name } : { uid: record.scheduleUid };
  if (record === undefined && name === undefined) throw unknown;
  const [schedule] = await store.listSchedules({ ...filter, limit: 1 });
  if (schedule === undefined && record !== undefined) {
    throw rangeError("notFound", `${id} cannot be run again: its schedule was removed`);
  }
  if (schedule === undefined) throw unknown;
  const known = record && factsOf(record).scheduledAt;
  if (known !== undefined) return { schedule, at: known };
  const [, ...stamp] =
    /(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)s?(\d*)$/.exec(id.slice(id.lastIndexOf("-"))) ?? [];
  const [year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0] = stamp.map(Number);
  const at = Date.UTC(year, month - 1, day, hour, minute, second);
  const span = { since: at, until: at };
  const rows = await store.listRuns({ scheduleUid: schedule.uid, ...span, limit: 100 });
  if (!rows.some(({ row }) => row.jobId === id)) throw unknown;
  return { schedule, at };
}

/** The most runs that one call makes. */
const MAX_RUNS = 1_000;

/** Occurrences between two instants, both included. */
interface Span {
  readonly from: Instant;
  readonly to: Instant;
  readonly only?: "missed" | undefined;
}

/** The occurrences of a span that have no run, oldest first. */
export async function withoutRun(
  { store, zones }: Runtime,
  key: ScheduleKey,
  { from, to, only }: Span,
): Promise<readonly Instant[]> {
  const [schedule] = await store.listSchedules({ ...key, limit: 1 });
  if (schedule === undefined) throw unknownSchedule(key);
  const { uid: scheduleUid } = schedule;
  const state = stateOf(schedule);
  // What is not decided yet may still have a run.
  const window = { after: from - 1, through: Math.min(to, baseOf(state), store.now()) };
  if (window.through < from) return [];
  // Few occurrences of a long span may have been missed.
  const searched = only === undefined ? MAX_RUNS : 10 * MAX_RUNS;
  const times = timetable(state.spec, { zones });
  const all = atMost(searched, times.between(window.after, window.through, searched + 1));
  const rowsOf = async (filter: Pick<RunFilter, "outcome" | "only">) => {
    const span = { since: from, until: to, limit: 10 * MAX_RUNS };
    return (await store.listRuns({ scheduleUid, ...span, ...filter })).map(({ row }) => row);
  };
  const done = new Set((await rowsOf({ outcome: "create" })).map(({ lastAt }) => lastAt));
  const left = all.filter((at) => !done.has(at));
  if (only === undefined) return left;
  const missed = await rowsOf({ only: [only] });
  const isMissed = (at: Instant) => missed.some((row) => row.firstAt <= at && at <= row.lastAt);
  return atMost(MAX_RUNS, left.filter(isMissed));
}

function atMost(limit: number, occurrences: readonly Instant[]): readonly Instant[] {
  if (occurrences.length <= limit) return occurrences;
  throw rangeError(
    "limitExceeded",
    `there are more than ${MAX_RUNS} occurrences: choose a shorter range`,
  );
}

/** Gives a run to each occurrence of a span that has none. */
export async function backfill(
  runtime: Runtime,
  key: ScheduleKey,
  span: Span,
  id: string,
): Promise<readonly string[]> {
  const missed = await withoutRun(runtime, key, span);
  if (missed.length === 0) return [];
  const trace = runtime.telemetry?.trace();
  return editSchedule(runtime, key, (facts, now) => {
    // A concurrent call may have backfilled the same occurrences.
    const requested = facts.runs.map(factsOf).filter(({ origin }) => origin !== "schedule");
    const begun = new Set(requested.map(({ scheduledAt }) => scheduledAt));
    const left = missed.filter((at) => !begun.has(at));
    if (left.length === 0) return { answer: [] };
    const runs = left.map((at) => requestedRun("backfill", key.name, { id, at, hasSeconds: true }));
    const change = underPolicy(facts, extraRuns(runtime, facts, runs, now, trace));
    return { answer: runs.map(({ jobId }) => jobId), change };
  });
}

const AGAIN = "-rerun-";

/** The ids of the first `count` reruns of a Job. */
export function repeatNames(id: string, count: number): readonly string[] {
  const [first = id] = id.split(AGAIN);
  const short = first.slice(0, 180).replace(/[\ud800-\udbff]$/, "");
  const names: string[] = [];
  for (let n = 1; n <= count; n += 1) names.push(`${short}${AGAIN}${n}`);
  return names;
}

/** A new Job with the work of one that no schedule made. */
export async function repeatJob(runtime: Runtime, record: JobRecord): Promise<string> {
  const { id, namespace } = record;
  // An earlier release copies `hasOnFailed` into a spec, with the stored defaults of its handler.
  const stored = givenSpecOf(record) as WorkSpec & { readonly hasOnFailed?: true };
  const { name: _, hasOnFailed: __, ...job } = decodeInput(stored);
  const { store } = runtime;
  const { unique, debounce, failure } = factsOf(record);
  if (mayLackDependencies(record)) {
    throw rangeError(
      "conflict",
      `${id} never started, so its dependencies may not have succeeded: enqueue a new Job`,
    );
  }
  const activeDeadlineSeconds = requestedDeadlineOf(record) ?? job.activeDeadlineSeconds;
  // The process that enqueued the Job has accepted its size.
  const withAnySize = { ...runtime, maxInputBytes: MAX_INPUT_BYTES };
  for (const again of repeatNames(id, MAX_RUNS)) {
    const fields = { id: again, unique, activeDeadlineSeconds };
    let next = recordOfJob(withAnySize, { ...job, ...fields }, namespace);
    if (failure) next = { ...next, run: JSON.stringify({ ...factsOf(next), failure }) };
    // It takes its turn among the Jobs of the key, but replaces no newer request.
    if (debounce !== undefined) {
      const run = JSON.stringify({ ...factsOf(next), debounce });
      next = { ...next, run, flow: { ...flowOf(record), uniqueKey: undefined } };
    }
    // Only a flow transaction makes a unique Job wait for a stopping one with its key.
    const added = await (unique === undefined
      ? store.insertJobs([next])
      : store.flow.transact((tx) => tx.insert([next])));
    if (added.length > 0) return again;
    if (unique !== undefined && (await store.loadJobs([next])).length === 0) {
      throw rangeError(
        "conflict",
        `the unique key of ${id} is in use: wait until that Job has ended`,
      );
    }
  }
  throw rangeError("limitExceeded", `${id} was rerun ${MAX_RUNS} times: enqueue a new Job`);
}

function underPolicy({ record, runs }: ScheduleFacts, change: ScheduleChange): ScheduleChange {
  return { ...change, jobs: blockRuns(stateOf(record), { jobs: change.jobs ?? [], runs }) };
}

function extraRuns(
  runtime: Runtime,
  { record }: ScheduleFacts,
  extra: readonly ExtraRun[],
  now: Instant,
  trace: string | undefined,
): ScheduleChange {
  const { uid, namespace } = record;
  const history = historyOf(stateOf(record));
  const template = templateOf(runtime, record.template);
  const awaitsDefaults = runtime.definitions?.awaitsDefaults(template);
  const ids = extra.map(({ jobId }) => jobId);
  const runs = JSON.stringify([...(JSON.parse(record.runs) as string[]), ...ids]);
  return {
    // A decision follows: it also forgets what is too old, and a suspended schedule has no other.
    record: { ...record, runs, wakeAt: now },
    jobs: extra.map(({ jobId, origin, at }) => {
      const created = createJob({ ...template, name: jobId }, { jobId, namespace, now });
      return newRecord(created, { origin, scheduledAt: at, trace, history, awaitsDefaults }, uid);
    }),
    ledger: extra.map(
      ({ jobId, origin, at }): LedgerRecord => ({
        scheduleUid: uid,
        origin,
        firstAt: at,
        lastAt: at,
        count: 1,
        countIsExact: true,
        outcome: "create",
        reason: "due",
        decidedAt: now,
        jobId,
      }),
    ),
  };
}
