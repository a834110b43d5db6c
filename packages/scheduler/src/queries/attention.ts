import { explainReason, type OutcomeReason } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import type { JobStatus } from "@mesh/jobs";
import type { Attention, Mark, Strips } from "@mesh/views";
import { factsOf } from "../jobs/record.ts";
import type { Runtime } from "../runtime/context.ts";
import { repeatNames } from "../schedules/manual-runs.ts";
import type { ListedRun, RunCount, RunFilter, Steps } from "../stores/filters.ts";
import { type JobKey, type JobRecord, keyText } from "../stores/records.ts";
import type { Store } from "../stores/store.ts";
import { cached } from "./cache.ts";
import { isoText, type Naming, summaryOf } from "./jobs.ts";

// What the page shows that no single call of a scheduler answers.

const DAY = 86_400_000;

/** Of how many schedules the troubles are shown, and how many of their last runs are looked at. */
const SHOWN = 1_000;
const LOOKED_AT = 20;
/** Beyond this many failed Jobs, their counts are lower bounds. */
const MAX_READ = 1_000;

/** What a person has to look at: last runs that failed, occurrences that nobody started. */
export const attentionOf = (runtime: Runtime, naming: Naming): Promise<readonly Attention[]> =>
  cached(runtime, "attention", () => findAttention(runtime, naming));

async function findAttention(runtime: Runtime, naming: Naming): Promise<readonly Attention[]> {
  const { store } = runtime;
  const now = store.now();
  const [failed, missed, troubled] = await Promise.all([
    store.listJobs({ only: "failed", since: now - 7 * DAY, limit: MAX_READ + 1 }),
    store.listRuns({ only: ["missed"], since: now - DAY, limit: 1000 }),
    store.listSchedules({ hasProblem: true, limit: SHOWN }),
  ]);
  // One at a time: after a bad night there are hundreds, and workers need connections too.
  const found: (Attention | undefined)[] = [];
  for (const jobs of groups(failed.slice(0, MAX_READ), groupOf)) {
    if (await isRemoved(store, jobs[0]?.scheduleUid)) continue;
    const failure = await failureOf(runtime, jobs, naming);
    found.push(failure && { ...failure, countIsExact: failed.length <= MAX_READ });
  }
  for (const runs of groups(missed, ({ row }) => row.scheduleUid)) {
    if (await isRemoved(store, runs[0]?.row.scheduleUid)) continue;
    found.push(await missedOf(runtime, runs));
  }
  const problems = troubled.map(({ namespace, name, problem = "" }): Attention => {
    const at = isoText(now);
    const when = { firstAt: at, lastAt: at, count: 1, countIsExact: true };
    return { kind: "problem", namespace, schedule: name, work: "", ...when, message: problem };
  });
  const all = [...problems, ...found.flatMap((one) => one ?? [])];
  return all.sort((a, b) => (a.lastAt < b.lastAt ? 1 : -1));
}

/** Nothing of a removed schedule can be run again, so its problems end with it. */
async function isRemoved(store: Store, uid: string | undefined): Promise<boolean> {
  return uid !== undefined && (await store.listSchedules({ uid, limit: 1 })).length === 0;
}

const groupOf = ({ scheduleUid, namespace, work }: JobRecord): string =>
  scheduleUid ?? `${namespace} ${work}`;

function groups<T>(all: readonly T[], keyOf: (one: T) => string): readonly (readonly T[])[] {
  const found = new Map<string, T[]>();
  for (const one of all) {
    const known = found.get(keyOf(one));
    if (known !== undefined) known.push(one);
    else if (found.size < SHOWN) found.set(keyOf(one), [one]);
  }
  return [...found.values()];
}

const statusOf = ({ row, job }: ListedRun) => job?.status ?? row.finalStatus;

/** How many runs are named that are to be done again. */
const NAMED = 10;

/** A Job that failed, and the occurrence that it was to do. */
interface Failure {
  readonly job: JobRecord;
  readonly at: Instant;
}

/** The work that has failed and that nobody has done since. */
async function failureOf(
  { store }: Runtime,
  jobs: readonly JobRecord[],
  naming: Naming,
): Promise<Attention | undefined> {
  const scheduleUid = jobs[0]?.scheduleUid;
  const all = jobs.map((job) => ({ job, at: factsOf(job).scheduledAt ?? job.createdAt }));
  const { schedule, left } =
    scheduleUid === undefined
      ? { schedule: undefined, left: await notRepeated(store, all) }
      : await notMended(store, scheduleUid, all);
  if (scheduleUid !== undefined && schedule === undefined) return undefined;
  const undone = new Map<unknown, Failure>();
  for (const one of left) {
    // What was done again and failed again is still one thing to do.
    const what = scheduleUid === undefined ? repeatNames(one.job.id, 1)[0] : one.at;
    if (!undone.has(what)) undone.set(what, one);
  }
  const failed = [...undone.values()].sort((a, b) => a.at - b.at);
  const [first, last] = [failed[0], failed.at(-1)];
  if (first === undefined || last === undefined) return undefined;
  const { attempts, message, silent, exitCode } = summaryOf(last.job);
  const printed = silent && (await naming.lastLine?.(naming.attemptId(last.job, silent)));
  const said = [message, printed].filter(Boolean).join(": ");
  return {
    kind: "failed",
    namespace: last.job.namespace,
    work: naming.workOf(last.job),
    ...(schedule === undefined ? {} : { schedule }),
    firstAt: isoText(first.at),
    lastAt: isoText(last.at),
    count: failed.length,
    countIsExact: true,
    jobId: last.job.id,
    jobIds: failed.slice(-NAMED).map(({ job }) => job.id),
    attempts,
    exitCode,
    message: said,
  };
}

/** A run of a schedule settles all that was before it; a rerun or a backfill only its own. */
function mends({ row }: ListedRun, { job, at }: Failure): boolean {
  if (row.decidedAt < job.createdAt) return false;
  return /^(rerun|backfill):/.test(row.origin) ? row.lastAt === at : row.lastAt >= at;
}

async function notMended(store: Store, scheduleUid: string, failures: readonly Failure[]) {
  const runsOf = (filter: Pick<RunFilter, "since" | "until" | "limit">) =>
    store.listRuns({ scheduleUid, outcome: "create", ...filter });
  const without = (runs: readonly ListedRun[], from: readonly Failure[]) => {
    const good = runs.filter((run) => statusOf(run) === "succeeded");
    return from.filter((failure) => !good.some((run) => mends(run, failure)));
  };
  const newest = await runsOf({ limit: LOOKED_AT });
  const schedule = newest[0]?.schedule;
  const left = without(newest, failures);
  if (left.length === 0) return { schedule, left };
  // What makes up for a failure stands beside it, which may be long ago.
  const times = left.map(({ at }) => at);
  const span = { since: Math.min(...times), until: Math.max(...times) };
  return { schedule, left: without(await runsOf({ ...span, limit: 1000 }), left) };
}

/** How many times a Job may be done again before its success is overlooked here. */
const TRIES = 5;
const MANY = 100;

/** Jobs stand for themselves: only the same work mends one. */
async function notRepeated(
  store: Store,
  failures: readonly Failure[],
): Promise<readonly Failure[]> {
  const loadReruns = (jobs: readonly JobKey[], count: number): Promise<readonly JobRecord[]> =>
    store.loadJobs(
      jobs.flatMap(({ namespace, id }) =>
        repeatNames(id, count).map((again) => ({ namespace, id: again })),
      ),
    );
  const jobs = failures.map(({ job }) => job);
  // Among many failures few were rerun, and those have a first rerun unless it was deleted.
  const found = await loadReruns(jobs.length > MANY ? await loadReruns(jobs, 1) : jobs, TRIES);
  const doneAt = new Map(
    found.flatMap((job) => (job.status === "succeeded" ? [[keyText(job), job.createdAt]] : [])),
  );
  return failures.filter(
    ({ job: { namespace, id, createdAt } }) =>
      !repeatNames(id, TRIES).some(
        (again) => (doneAt.get(keyText({ namespace, id: again })) ?? -1) >= createdAt,
      ),
  );
}

/** Occurrences that nobody started, and that nobody has done since. */
async function missedOf(
  { store }: Runtime,
  runs: readonly ListedRun[],
): Promise<Attention | undefined> {
  const [newest, oldest] = [runs[0], runs.at(-1)];
  if (newest === undefined || oldest === undefined) return undefined;
  const { scheduleUid, lastAt } = newest.row;
  const span = { since: oldest.row.firstAt, until: lastAt };
  const later = await store.listRuns({ scheduleUid, outcome: "create", ...span, limit: 10_000 });
  const done = new Set(later.map(({ row }) => row.lastAt));
  const count = runs.reduce((sum, { row }) => sum + row.count, 0);
  const isIn = (at: Instant): boolean =>
    runs.some(({ row }) => row.firstAt <= at && at <= row.lastAt);
  const left = count - [...done].filter(isIn).length;
  if (left <= 0) return undefined;
  return {
    kind: "missed",
    namespace: newest.namespace,
    schedule: newest.schedule,
    work: "",
    firstAt: isoText(oldest.row.firstAt),
    lastAt: isoText(lastAt),
    count: left,
    countIsExact: runs.every(({ row }) => row.countIsExact),
    message: explainReason(newest.row.reason as OutcomeReason),
  };
}

/** A schedule with more marks than this has no room to show how long its runs took. */
const DRAWN = 60;

/** What became of the occurrences of some schedules, as marks on a strip of time. */
export const stripsOf = (
  runtime: Runtime,
  uids: readonly string[],
  steps: Steps,
): Promise<Strips> =>
  cached(runtime, JSON.stringify([uids, steps]), () => findStrips(runtime, uids, steps));

/** How many schedules are counted at a time: others get their turn in between. */
const TOGETHER = 4;

async function findStrips(
  { store }: Runtime,
  uids: readonly string[],
  steps: Steps,
): Promise<Strips> {
  const counts = new Map<string, RunCount[]>(uids.map((uid) => [uid, []]));
  for (let i = 0; i < uids.length; i += TOGETHER) {
    for (const count of await store.countRuns(uids.slice(i, i + TOGETHER), steps)) {
      counts.get(count.scheduleUid)?.push(count);
    }
  }
  // Most say it in their columns; of others the whole record has to be read.
  const keys = [...counts.values()].flatMap((marks): readonly JobKey[] =>
    marks.length > DRAWN
      ? []
      : marks.flatMap(({ namespace, jobId: id, count, endedAt }) =>
          id === undefined || count > 1 || endedAt !== undefined ? [] : [{ namespace, id }],
        ),
  );
  const jobs = keys.length === 0 ? [] : await store.loadJobs(keys);
  const known = new Map(jobs.map((job) => [keyText(job), summaryOf(job)]));
  const markOf = ({ namespace, jobId, count, ...mark }: RunCount): Mark => {
    const { outcome, status, reason, firstAt, lastAt } = mark;
    const kind = outcome === "create" ? ((status ?? "succeeded") as JobStatus) : outcome;
    const why = outcome === "create" ? {} : { why: explainReason(reason as OutcomeReason) };
    const { startedAt, endedAt } = known.get(keyText({ namespace, id: jobId ?? "" })) ?? mark;
    const times = count > 1 || startedAt === undefined ? {} : { startedAt, endedAt };
    return {
      kind,
      firstAt,
      lastAt,
      count,
      ...why,
      ...times,
      ...(jobId === undefined || count > 1 ? {} : { jobId }),
    };
  };
  return Object.fromEntries([...counts].map(([uid, marks]) => [uid, marks.map(markOf)]));
}
