import { checkSchedule } from "@mesh/concurrency";
import { spreadOffsetMs } from "@mesh/concurrency/internal";
import { admitSchedule, localTime, type Timetable, timetable } from "@mesh/cron";
import { type Applied, type CronJobInput, isStoreError, type RunView } from "../src/index.ts";
import type { Tally } from "./facts.ts";
import { type Attempt, type Call, type Journal, runIdOf } from "./journal.ts";
import { START } from "./scenario.ts";
import {
  type History,
  historiesOf,
  isSameSchedule,
  namespaceOf,
  type Period,
  periodsAt,
  SKEW_MS,
} from "./schedule-history.ts";

// The manual's guarantees about schedules. Occurrences and offsets come from the pure packages,
// which have their own laws; nothing here asks them for a decision.

type ScheduleLaw = (history: History, journal: Journal, judged: Tally) => Iterable<string>;

/** Without faults, a scheduler has reacted to anything by then. */
const SETTLED_MS = 3_000;
/** After a fault, a process has restarted and has polled by then. */
const RECOVERED_MS = 75_000;
const DAY = 86_400_000;

const ofEach = (law: ScheduleLaw) =>
  function* (journal: Journal, judged: Tally): Iterable<string> {
    for (const history of historiesOf(journal)) {
      for (const text of law(history, journal, judged)) yield `${history.label}: ${text}`;
    }
  };

export const SCHEDULE_LAWS = {
  declarations,
  "lost-runs": ofEach(lostRuns),
  "double-runs": ofEach(doubleRuns),
  reasons: ofEach(reasons),
  overlaps: ofEach(overlaps),
  "history-limits": ofEach(historyLimits),
  calendars: ofEach(calendars),
};

/** `apply` and `sync` refuse only what the manual says they do. */
function* declarations({ calls, faults }: Journal, judged: Tally): Iterable<string> {
  for (const call of calls) {
    const { method, args, error, to } = call;
    if (!/^(apply|sync)$/.test(method) || isStoreError(error)) continue;
    judged();
    if (error === undefined) continue;
    const list = [args[0]].flat() as CronJobInput[];
    const hasCause = (one: CronJobInput, i: number): boolean => {
      const { kind: _, key: __, jobTemplate: ___, ...spec } = one;
      if (checkSchedule(spec).some(({ severity }) => severity === "error")) return true;
      if (method === "sync") {
        const isRepeated = list.slice(0, i).some((other) => isSameSchedule(one, other));
        return isRepeated || calls.some((other) => hasOtherOwner(one, call, other));
      }
      const hasStepped = faults.some(({ kind }) => kind === "stepClock");
      return hasStepped || timesOf(one).first(START + to + SKEW_MS) === undefined;
    };
    if (!list.some(hasCause)) yield `a valid ${method} was refused: ${error}`;
  }
}

function hasOtherOwner(schedule: CronJobInput, call: Call, other: Call): boolean {
  const ownerOf = ({ args }: Call) => (args[1] as { owner: string }).owner;
  return (
    other.method === "sync" &&
    other.from <= call.to &&
    namespaceOf(other) === namespaceOf(call) &&
    ownerOf(other) !== ownerOf(call) &&
    (other.args[0] as CronJobInput[]).some((one) => isSameSchedule(one, schedule))
  );
}

/** Every occurrence is in the ledger, unless it and all later ones have a reason to wait. */
function* lostRuns(history: History, journal: Journal, judged: Tally): Iterable<string> {
  const { periods, view, observedAt } = history;
  const rows = history.runs.filter(({ origin }) => origin === "schedule");
  const last = periods.at(-1) as Period;
  const mayWait =
    last.isSuspended ||
    view.waitsForRun ||
    last.certainAt > observedAt - SETTLED_MS ||
    mayBeUndecided(journal) ||
    journal.faults.some(({ to }) => START + to > observedAt - RECOVERED_MS) ||
    // A schedule that had this name before may have left a Job with the id of a run.
    journal.events.some(({ reason }) => reason?.includes("run's name"));
  const dueAt = mayWait ? 0 : observedAt - SETTLED_MS - offsetOf(history, last);
  const through = Math.max(dueAt, ...rows.map(({ lastAt }) => Number(lastAt)));
  for (const [i, period] of periods.entries()) {
    const end = Math.min(through, periods[i + 1]?.earliestAt ?? through);
    for (const at of timesOf(period.spec).between(period.certainAt, end, 10_000)) {
      judged();
      if (!rows.some((row) => covers(row, at))) yield `${iso(at)} has no run and no reason`;
    }
  }
}

/** Only `trigger` and `rerun` give an occurrence a second run, and it has one outcome. */
function* doubleRuns({ runs }: History, _: Journal, judged: Tally): Iterable<string> {
  const created = runs.filter((run) => run.jobId && !/^(trigger|rerun):/.test(run.origin));
  for (const run of created) {
    const rivals = run.origin === "schedule" ? runs.filter(({ jobId }) => !jobId) : [];
    const other = [...created, ...rivals].find(
      (one) => one !== run && covers(one, Number(run.lastAt)),
    );
    judged();
    if (other !== undefined) yield `${run.jobId} is also ${other.jobId ?? other.reason}`;
  }
}

/** The reason of each outcome in the ledger is true of the schedule as it was then. */
function* reasons(history: History, journal: Journal, judged: Tally): Iterable<string> {
  for (const row of history.runs.filter(({ origin }) => origin === "schedule")) {
    judged();
    const periods = periodsAt(history, Number(row.decidedAt));
    if (periods.some((period) => isTrue(row, period, history, journal))) continue;
    const outcome = `${row.outcome} (${row.reason})`;
    yield `${iso(row.lastAt)} got the outcome ${outcome} at ${iso(row.decidedAt)}, which is untrue`;
  }
}

function isTrue(row: RunView, period: Period, history: History, journal: Journal): boolean {
  const { spec, isSuspended, isRemoved } = period;
  const { concurrencyPolicy: policy } = spec;
  const { missed = isFrequent(spec) && policy !== "Queue" ? "Latest" : "All" } = spec;
  const [at, decidedAt] = [Number(row.lastAt), Number(row.decidedAt)];
  const ageMs = decidedAt - at - offsetOf(history, period);
  // An occurrence keeps the timing that it came due under.
  const timings = [period, ...periodsAt(history, at)].map((one) => timesOf(one.spec));
  const next = history.periods[history.periods.indexOf(period) + 1];
  if (row.reason === "suspended" || row.reason === "removed") {
    if (next === undefined || next.earliestAt > decidedAt || ageMs < 0) return false;
    const cameDue = [Number(row.firstAt), at].map((one) => one + offsetOf(history, period));
    const wasOff = (one: Period): boolean =>
      row.reason === "removed" ? one.isRemoved : one.isSuspended;
    return wasOff(period) && cameDue.every((one) => periodsAt(history, one).some(wasOff));
  }
  if (isSuspended || isRemoved || ageMs < 0) return false;
  const since = history.periods.filter(
    (one, i) => one.earliestAt <= decidedAt && (history.periods[i + 1]?.certainAt ?? at) >= at,
  );
  const hasNewer = since.some((one) => timesOf(one.spec).first(at, at + ageMs) !== undefined);
  const created = history.runs.filter((run) => run.jobId && run.decidedAt <= row.decidedAt);
  const truths: Record<string, () => boolean> = {
    due: () => timings.some((times) => times.first(at - 1) === at),
    excluded: () => timings.some((times) => times.excluded(at - 1, at).length > 0),
    deadline: () => ageMs > (spec.startingDeadlineSeconds ?? Infinity) * 1_000,
    missed: () => missed !== "All" && (hasNewer || (missed === "None" && ageMs >= 60_000)),
    newerDue: () => policy === "Supersede" && hasNewer,
    olderStarted: () => policy === "Skip" && created.some((run) => +run.decidedAt === decidedAt),
    activeRun: () =>
      policy === "Skip" && created.some((run) => endOf(run, journal) > decidedAt - SKEW_MS),
  };
  return truths[row.reason]?.() ?? false;
}

/** No run starts beside another, unless the policy is `Allow`. */
function* overlaps({ periods, runs }: History, journal: Journal, judged: Tally): Iterable<string> {
  const policies = periods.map(({ spec }) => spec.concurrencyPolicy ?? "Allow");
  if (journal.faults.length > 0 || policies.includes("Allow")) return;
  const attempts = runs.flatMap((run) =>
    attemptsOf(run, journal).map((attempt) => ({ ...attempt, run })),
  );
  for (const first of attempts) {
    judged();
    const graceMs = (journal.releases[first.process]?.graceSeconds ?? 20) * 1_000;
    const end = Math.min(first.to, first.abortedAt + graceMs);
    for (const next of attempts) {
      if (next.run === first.run || next.from < first.from || next.from >= end) continue;
      yield `${next.runId} started beside ${first.runId}`;
    }
  }
}

/** No more finished runs are kept than the limits say, and the limits delete no others. */
function* historyLimits(history: History, journal: Journal, judged: Tally): Iterable<string> {
  const { periods, runs, observedAt } = history;
  const last = periods.at(-1) as Period;
  const settledAt = observedAt - SETTLED_MS;
  if (journal.faults.length > 0 || mayBeUndecided(journal) || last.certainAt > settledAt) return;
  const ends = new Map(runs.map((run) => [run, run.jobId ? endOf(run, journal) : 0]));
  // The end of a run applies the limits, and so does an edit unless it leaves that to a run.
  const isApplied =
    [...ends.values()].some((at) => at > last.certainAt && at < settledAt) ||
    [...ends.values()].every((at) => at < settledAt);
  const mayBeDeleted =
    wasCalled(journal, "delete", "deleteMany") ||
    /ttlSeconds|Replace/.test(JSON.stringify([journal.releases, periods.map(({ spec }) => spec)]));
  const limits = [
    ["successfulJobsHistoryLimit", /succeeded/],
    ["failedJobsHistoryLimit", /failed|cancelled/],
  ] as const;
  for (const [field, statuses] of limits) {
    const finished = runs.filter(({ status = "" }) => statuses.test(status));
    // The ledger knows the attempts of a run only while its Job exists.
    const kept = finished.filter(({ attempts }) => attempts !== undefined);
    const { length } = kept.filter((run) => Number(ends.get(run)) < settledAt);
    const limit = last.spec[field] ?? Infinity;
    if (finished.length > limit) judged();
    if (isApplied && length > limit) yield `${length} runs are kept, but ${field} is ${limit}`;
    const least = Math.min(finished.length, ...periods.map(({ spec }) => spec[field] ?? Infinity));
    if (kept.length < least && !mayBeDeleted && !wasCalled(journal, "retry", "retryMany")) {
      yield `${kept.length} runs are kept, but ${field} keeps ${least}`;
    }
  }
}

/** An edit that leaves a month without its run, or with a second one, says so. */
function* calendars(history: History, _: Journal, judged: Tally): Iterable<string> {
  for (const [i, { spec, call, earliestAt, certainAt }] of history.periods.entries()) {
    const before = history.periods[i - 1]?.spec;
    if (!before?.monthlyPosition || !spec.monthlyPosition) continue;
    const { monthlyPosition, excludedDates } = spec;
    if (timingOf({ ...before, monthlyPosition, excludedDates }) !== timingOf(spec)) continue;
    const monthOf = (at: number): string =>
      localTime(at, { timeZone: spec.timezone ?? "UTC" }).local.slice(0, 7);
    const [old = [], next = []] = [before, spec].map((one) =>
      timesOf(one)
        .between(certainAt - 31 * DAY, certainAt + 31 * DAY, 10)
        .filter((at) => monthOf(at) === monthOf(certainAt)),
    );
    const [oldAt = 0, nextAt = 0] = [old[0], next[0]];
    if (old.length !== 1 || next.length !== 1 || oldAt === nextAt) continue;
    const rows = history.runs.filter(
      (row) => row.origin === "schedule" && row.reason !== "excluded" && +row.decidedAt < certainAt,
    );
    judged();
    const { warnings, passedOver } = call.result as Applied;
    const codes = warnings.map(({ code }) => code);
    const isLost = rows.length === 0 && oldAt > certainAt && nextAt < earliestAt;
    if (isLost && passedOver === undefined && !codes.includes("timing.run-lost")) {
      yield `${call.method} lost the run of ${iso(oldAt)} without a warning`;
    }
    const hasRun = rows.some((row) => row.jobId && +row.lastAt === oldAt);
    if (hasRun && nextAt > certainAt && !codes.includes("timing.run-repeated")) {
      yield `${call.method} repeats the run of ${iso(oldAt)} without a warning`;
    }
  }
}

/** The latest instant at which a run may have been active; `Infinity` if that is unknown. */
function endOf(run: RunView, journal: Journal): number {
  const last = journal.events.findLast(
    ({ type, jobId, namespace }) =>
      type.startsWith("job.") && jobId === run.jobId && namespace === run.namespace,
  );
  const hasEnded = /^job\.(succeeded|failed|cancelled)$/.test(last?.type ?? "");
  if (last === undefined || !hasEnded || journal.faults.length > 0) return Infinity;
  return Math.max(last.at, ...attemptsOf(run, journal).map(({ to }) => START + to));
}

function attemptsOf(run: RunView, { attempts }: Journal): readonly Attempt[] {
  const runId = runIdOf(run.namespace, run.jobId ?? "");
  return attempts.filter((one) => one.runId === runId);
}

const wasCalled = ({ calls }: Journal, ...methods: Call["method"][]): boolean =>
  calls.some(({ method }) => methods.includes(method));

/** Whether nobody may have decided schedules shortly before the ledgers were read. */
function mayBeUndecided({ calls, releases, schedules }: Journal): boolean {
  if (releases.some(({ isScript }) => isScript)) return true;
  const settledAt = (schedules[0]?.at ?? 0) - SETTLED_MS;
  const resumes = calls.filter(
    (one) => one.method === "resumeAll" && !one.error && !one.hasCrashed,
  );
  const isOver = ({ args, to }: Call): boolean =>
    Number((args[0] as { until?: number }).until) - START < settledAt ||
    resumes.some((one) => one.from > to && one.to < settledAt);
  return calls.some((call) => call.method === "suspendAll" && !isOver(call));
}

function timesOf({ startAt, endAt, ...spec }: CronJobInput): Timetable {
  const [start, end] = [startAt, endAt].map((at) =>
    at === undefined ? at : iso(new Date(at as string)),
  );
  return timetable({ ...spec, startAt: start, endAt: end });
}

/** The fields that determine the occurrences. */
function timingOf(spec: CronJobInput): string {
  const { schedule, everySeconds, timezone, dst, monthlyPosition, excludedDates } = spec;
  const bounds = [spec.startAt, spec.endAt];
  const expression = [schedule, spec.dialect, spec.everyWeeks, spec.everyDays];
  return [expression, everySeconds, timezone, dst, monthlyPosition, excludedDates, bounds].join(
    "|",
  );
}

/** Whether it is an interval, or has several occurrences in a minute. */
function isFrequent({ schedule = "", dialect }: CronJobInput): boolean {
  const admitted = admitSchedule(schedule, { dialect });
  return !admitted.ok || admitted.value.seconds.length > 1;
}

const offsetOf = ({ view }: History, { spec: { spreadSeconds } }: Period): number =>
  spreadOffsetMs({ uid: view.uid, spec: { ...view.spec, spreadSeconds } });

const covers = ({ firstAt, lastAt }: RunView, at: number): boolean =>
  Number(firstAt) <= at && at <= Number(lastAt);

const iso = (at: Date | number): string => new Date(at).toISOString();
