import { isDeepStrictEqual } from "node:util";
import { type FlowLimits, isCallError, isStoreError, type RunDueOptions } from "../src/index.ts";
import { CLAIM_LAWS } from "./claim-laws.ts";
import {
  delayOf,
  ENDS,
  groupOf,
  hasFault,
  isExcused,
  type Law,
  limitsOf,
  mayBeDeleted,
  NOTICE_MS,
  originOf,
  pairs,
  queuesOf,
  refusalsOf,
  rivalsOf,
  runningAt,
  scopeOfPause,
  shareQueue,
  startOf,
  type Tally,
  valuesOf,
  wasCalled,
  wasPaused,
} from "./facts.ts";
import { type Attempt, type Call, type Journal, type Request, runIdOf } from "./journal.ts";
import { KEY_LAWS } from "./key-laws.ts";
import { quiet } from "./quiet-law.ts";
import { type Input, LONG_BACKOFF, LONG_WAIT_SECONDS, type Method, START } from "./scenario.ts";
import { SCHEDULE_LAWS } from "./schedule-laws.ts";
import { WAIT_LAWS } from "./wait-laws.ts";

// The manual's guarantees, as checks of a journal.

/** How long a claimed Job can take to start, beyond the delay of its link. */
const START_MS = 700;
/** How long other processes can take to learn of a `RateLimitError`, without a delay. */
const REFUSAL_NOTICE_MS = 20;
/** How long a waiting Job can outlive its deadline. */
const DEADLINE_POLL_MS = 10_000;

export const LAWS: Readonly<Record<string, Law>> = {
  errors,
  "lost-jobs": lostJobs,
  repeats,
  retries,
  steps,
  snoozes,
  hooks,
  promises,
  concurrency,
  rates,
  order,
  ...KEY_LAWS,
  times,
  starts,
  ...CLAIM_LAWS,
  quiet,
  dependencies,
  pauses,
  refusals,
  occurrences,
  waits,
  ...WAIT_LAWS,
  counts,
  ...SCHEDULE_LAWS,
};

export interface Verdict {
  readonly violations: readonly { readonly law: string; readonly text: string }[];
  /** How many cases were judged, by law, or by "law: kind" if it tells kinds apart. */
  readonly cases: ReadonlyMap<string, number>;
}

/** Checks a journal against the laws with these names. */
export function checkLaws(journal: Journal, names: readonly string[] = Object.keys(LAWS)): Verdict {
  const cases = new Map<string, number>();
  const violations = names.flatMap((law) => {
    const judged: Tally = (kind) => {
      const key = kind === undefined ? law : `${law}: ${kind}`;
      cases.set(key, (cases.get(key) ?? 0) + 1);
    };
    return Array.from(LAWS[law]?.(journal, judged) ?? [], (text) => ({ law, text }));
  });
  return { violations, cases };
}

/** The names of the laws that a journal breaks. */
export const brokenLaws = (journal: Journal, names?: readonly string[]): readonly string[] => [
  ...new Set(checkLaws(journal, names).violations.map(({ law }) => law)),
];

/** Every call ends, and fails only for a documented reason. A stopped scheduler leaves nothing. */
function* errors(journal: Journal, judged: Tally): Iterable<string> {
  yield* journal.problems;
  for (const call of journal.calls) {
    const { method, from, to, error, result, hasCrashed } = call;
    judged();
    const isOffline = hasFault(journal, from, to, ["loseReplies"]);
    if (to === Infinity && !hasCrashed) yield `${method} never ended`;
    if (method === "handler" && Number(result) >= 500 && !isOffline) yield `HTTP status ${result}`;
    if (method === "waitFor" && (error as Error)?.name === "AbortError") continue;
    if (isStoreError(error) && error.code === "locked" && rivalsOf(journal, call).length > 0)
      continue;
    if (error === undefined || isCallError(error) || (isStoreError(error) && isOffline)) continue;
    yield `${method} failed with ${error}`;
  }
}

/** A stored Job stays until its retention ends, and succeeds only if its handler has returned. */
function* lostJobs(journal: Journal, judged: Tally): Iterable<string> {
  const { end, attempts, events, faults, requests } = journal;
  if (end === undefined) return;
  const kept = new Set(end.jobs.map(({ namespace, id }) => runIdOf(namespace, id)));
  for (const { namespace, job, stored } of requests.values()) {
    if (stored !== undefined) judged();
    if (stored === undefined || kept.has(runIdOf(namespace, stored.id))) continue;
    // A request can get the child that has its id, and that child has its own retention.
    const isChild =
      !stored.isNew &&
      attempts.some(({ call, runId }) => call && runId === runIdOf(namespace, stored.id));
    const mayExpire =
      isChild ||
      [...requests.values()].some(
        (one) =>
          [stored.id, originalIdOf(stored.id)].includes(one.stored?.id ?? stored.id) &&
          mayBeDeleted(journal, one.job),
      );
    const hasEnded = events.some(({ type, jobId }) => jobId === stored.id && ENDS.test(type));
    if (!mayExpire || (!hasEnded && faults.length === 0)) yield `${job.work} ${stored.id} is gone`;
  }
  for (const { namespace, id, status } of end.jobs.filter(({ work }) => !isHook(work))) {
    const runId = runIdOf(namespace, id);
    const hasReturned = attempts.some((one) => one.runId === runId && one.outcome === "returned");
    if (status === "succeeded" && !hasReturned) yield `${runId} succeeded without a handler`;
  }
}

/** A rerun has the TTL of the Job that it repeats, and a request with its unique key returns it. */
const originalIdOf = (id: string): string => id.replace(/-rerun-\d+$/, "");

const isHook = (work: string): boolean => work.endsWith(".onFailed");

/** Only a fault or an abort lets a Job start again after a success, or beside itself. */
function* repeats(journal: Journal, judged: Tally): Iterable<string> {
  for (const [first, next] of pairs(journal.attempts, ({ job }) => job)) {
    judged();
    if (first.outcome !== "returned" && next.from >= first.to) continue;
    if (!isExcused(journal, first, next)) yield `${next.runId} ran again without a cause`;
  }
}

/** A Job fails at most `backoffLimit` + 1 times. */
function* retries(journal: Journal, judged: Tally): Iterable<string> {
  if (wasCalled(journal, "retry", "retryMany")) return;
  for (const own of Map.groupBy(journal.attempts, ({ job }) => job).values()) {
    const [{ runId, tag }] = own as [Attempt];
    const job = journal.requests.get(tag)?.job;
    if (job === undefined || valuesOf(journal, job, "failurePolicy").some(Boolean)) continue;
    const waits = valuesOf(journal, job, "backoff").some((one) => one && one.kind !== "None");
    const limits = valuesOf(journal, job, "backoffLimit").map((value) => value ?? (waits ? 3 : 0));
    const limit = Math.max(...limits);
    const failures = own.filter(
      (one, i) => one.outcome === "threw" && !isExcused(journal, one, own[i + 1] ?? one),
    );
    if (failures.length > 0) judged();
    if (failures.length > limit + 1) yield `${runId} failed ${failures.length} times`;
  }
}

/** A step that has finished does not run again. */
function* steps(journal: Journal, judged: Tally): Iterable<string> {
  for (const { runId, keyedRuns = 0 } of journal.attempts) {
    if (keyedRuns > 1) yield `${runId} ran the step of one key ${keyedRuns} times`;
  }
  const withStep = journal.attempts.filter(({ step }) => step !== undefined);
  for (const first of withStep) {
    if (journal.attempts.some(({ job, from }) => job === first.job && from > first.from)) judged();
  }
  for (const [first, next] of pairs(withStep, ({ job }) => job)) {
    if (!isExcused(journal, first, next)) yield `a finished step of ${next.runId} ran again`;
  }
}

/** A snooze is no failure. */
function* snoozes(journal: Journal, judged: Tally): Iterable<string> {
  for (const { outcome } of journal.attempts) if (outcome === "snoozed") judged();
  for (const { type, jobId, namespace = "", attempt, error } of journal.events) {
    if (!/^job\.(failed|retried)$/.test(type) || error === undefined) continue;
    const own = journal.attempts.filter(({ runId }) => runId === runIdOf(namespace, jobId ?? ""));
    const isSnoozed = (one: Attempt): boolean =>
      one.outcome === "snoozed" && !isExcused(journal, one, one);
    if (own.some(isSnoozed) && own.every((one) => isSnoozed(one) || one.outcome === "returned")) {
      yield `the snooze of ${jobId} failed attempt ${attempt}`;
    }
  }
}

/**
 * `onFailed` is called for each failed Job until it returns. Neither it nor `onError` without a
 * retry is called for another Job.
 */
function* hooks(journal: Journal, judged: Tally): Iterable<string> {
  const { end, errorCalls, hookCalls, events, faults } = journal;
  for (const runId of journal.successCalls) {
    const hasReturned = journal.attempts.some(
      (one) => one.runId === runId && one.outcome === "returned",
    );
    if (!hasReturned) yield `onSucceeded was called for ${runId}, whose handler has not returned`;
  }
  // An operator can still reach a Job that only waits for its deadline.
  const lastErrors = wasCalled(journal, ...REVIVALS, ...REMOVALS) ? [] : errorCalls;
  const finalCalls = [...hookCalls, ...lastErrors.filter(({ willRetry }) => !willRetry)];
  for (const { runId } of faults.length > 0 ? [] : finalCalls) {
    judged();
    const hasFailed = events.some(
      (one) => one.type === "job.failed" && runIdOf(one.namespace ?? "", one.jobId ?? "") === runId,
    );
    if (!hasFailed) yield `a failure hook was called for ${runId}, which has not failed`;
  }
  if (wasCalled(journal, "cancelMany")) return;
  for (const { namespace, id, work, status } of end?.jobs ?? []) {
    const hasHook = journal.releases.every((release) => release.work[work as "a"]?.onFailed);
    const { length } = hookCalls.filter(({ runId }) => runId === runIdOf(namespace, id));
    if (status === "failed" && hasHook && length < 2) yield `onFailed of ${id} ran ${length} times`;
  }
}

const REVIVALS = ["retry", "retryMany", "promote", "promoteMany", "reschedule"] as const;
const REMOVALS = [
  "cancel",
  "cancelMany",
  "delete",
  "deleteMany",
  "apply",
  "sync",
  "reschedule",
] as const;

/** `willRetry` and `isLastAttempt` agree with what follows, unless something later interferes. */
function* promises(journal: Journal, judged: Tally): Iterable<string> {
  const { attempts, calls, end } = journal;
  if (end === undefined || !isUndisturbed(journal)) return;
  for (const [i, attempt] of attempts.entries()) {
    const { runId, job, to, abortedAt, willRetry, isLastAttempt } = attempt;
    const wasRetried = attempts.slice(i + 1).some((one) => one.job === job);
    const methods: readonly string[] = wasRetried ? REVIVALS : REMOVALS;
    const endedAt = Math.min(to, abortedAt);
    if (calls.some((call) => methods.includes(call.method) && call.to >= endedAt)) continue;
    if (!wasRetried && mayMissRetry(journal, attempt)) continue;
    if ((willRetry ?? isLastAttempt) !== undefined) judged();
    if (willRetry === !wasRetried) yield `willRetry of ${runId} was ${willRetry}`;
    // A handler cannot know of a cancellation that is on its way, or how long its steps will take.
    const isKnown =
      !wasCalled(journal, ...(methods as Method[])) &&
      (attempt.step?.to ?? 0) <= to &&
      abortedAt > to;
    if (isKnown && isLastAttempt === wasRetried)
      yield `isLastAttempt of ${runId} was ${isLastAttempt}`;
  }
}

/** Whether a retry that was due in time may have waited for a pause, a limit or a slot. */
function mayMissRetry(journal: Journal, attempt: Attempt): boolean {
  const job = journal.requests.get(attempt.tag)?.job;
  // A schedule can replace its run.
  if (job === undefined || wasPaused(journal)) return true;
  if (isDeepStrictEqual(job.backoff, LONG_BACKOFF)) return true;
  const deadlineMs =
    1_000 * Math.max(...valuesOf(journal, job, "activeDeadlineSeconds").map((one) => one ?? 0));
  if (deadlineMs === 0) return false;
  const limits = limitsOf(journal, attempt.work);
  const isLimited = job.debounce || limits.some((one) => one.concurrency || one.ordered);
  const slots = isLimited ? 1 : (journal.releases[0]?.concurrency ?? 10);
  const rivals = journal.attempts.filter(
    (one) => one !== attempt && one.to >= attempt.from && one.from <= attempt.to + deadlineMs,
  );
  return rivals.length >= slots || limits.some((one) => one.rateLimit);
}

function* concurrency(journal: Journal, judged: Tally): Iterable<string> {
  for (const attempt of journal.attempts) {
    const { work, process, runId } = attempt;
    const limitOf = (read: (limits: FlowLimits) => number | undefined): number =>
      Math.max(...limitsOf(journal, work).map((one) => read(one) ?? Infinity));
    const running = runningAt(journal, attempt);
    const ofQueue = running.filter((one) => shareQueue(journal, one.work, work, "always"));
    const here = running.filter((one) => one.process === process);
    const group = groupOf(journal, attempt);
    // The journal does not know the group of a schedule's run, or of its children.
    const inGroup = ofQueue.filter(
      (one) =>
        [attempt, one].every(({ tag }) => originOf(journal, tag)) &&
        groupOf(journal, one) === group,
    );
    const perGroupOf = (one: FlowLimits) => (group ? one.concurrency?.perGroup : undefined);
    const usage = {
      slots: [here, journal.releases[process]?.concurrency ?? 10],
      global: [ofQueue, limitOf((one) => one.concurrency?.global)],
      perProcess: [
        here.filter((one) => ofQueue.includes(one)),
        limitOf((one) => one.concurrency?.perProcess),
      ],
      perGroup: [inGroup, limitOf((one) => (one.ordered ? 1 : perGroupOf(one)))],
    } as const;
    for (const [name, [{ length }, limit]] of Object.entries(usage)) {
      // `runDue` is a second worker in the process.
      if (/slots|perProcess/.test(name) && wasCalled(journal, "runDue")) continue;
      if (length === limit) judged();
      if (length > limit) yield `${runId} started as number ${length}, but ${name} is ${limit}`;
    }
  }
}

function* rates(journal: Journal, judged: Tally): Iterable<string> {
  for (const attempt of journal.attempts) {
    const { work, from, runId } = attempt;
    const [rate, ...others] = limitsOf(journal, work).map(({ rateLimit }) => rateLimit);
    if (rate === undefined || others.some((other) => !isDeepStrictEqual(other, rate))) continue;
    // Counted starts stay with the queue that a handler leaves.
    if (queuesOf(journal, work).length > 1) continue;
    const scopeOf = (one: Attempt) => (rate.perGroup ? groupOf(journal, one) : "all");
    if (scopeOf(attempt) === undefined || hasFault(journal, 0, from, ["stepClock"])) continue;
    const since = from - rate.perSeconds * 1_000 + delayOf(journal) + journal.claimMs;
    const { length } = journal.attempts.filter(
      (one) =>
        shareQueue(journal, one.work, work, "always") &&
        one.from > since &&
        one.from <= from &&
        scopeOf(one) === scopeOf(attempt),
    );
    if (length === rate.starts) judged();
    if (length > rate.starts) yield `${runId} was start number ${length} in its rate window`;
  }
}

/** In an ordered group, no attempt of a Job follows one of a later Job. */
function* order(journal: Journal, judged: Tally): Iterable<string> {
  if (wasCalled(journal, "retry", "retryMany", "rerun")) return;
  const isInLine = (attempt: Attempt): boolean => {
    const { job } = journal.requests.get(attempt.tag) ?? {};
    const isOrdered = limitsOf(journal, attempt.work).every(({ ordered }) => ordered);
    return isOrdered && job !== undefined && !job.after && !job.debounce;
  };
  const lineOf = (attempt: Attempt): string => {
    const queue = shareQueue(journal, attempt.work, "a", "always") ? "a" : attempt.work;
    return `${queue} ${groupOf(journal, attempt)}`;
  };
  for (const [first, next] of pairs(journal.attempts.filter(isInLine), lineOf)) {
    const [one, other] = [first, next].map(({ tag }) => journal.requests.get(tag));
    if (one === undefined || other?.stored === undefined) continue;
    const tags = [...journal.requests.keys()];
    const isEarlier =
      one.call === other.call
        ? tags.indexOf(next.tag) < tags.indexOf(first.tag)
        : other.call.to < one.call.from;
    judged();
    if (isEarlier) yield `${first.runId} overtook ${next.runId}`;
  }
}

/** No attempt starts before `startAt`. At the deadline the Job fails and its attempt ends. */
function* times(journal: Journal, judged: Tally): Iterable<string> {
  if (wasCalled(journal, "rerun")) return;
  for (const [tag, request] of journal.requests) {
    const { job, stored, namespace } = request;
    const [startAt] = wasCalled(journal, "promote", "promoteMany", "reschedule")
      ? [0]
      : startOf(request);
    const deadline = deadlineOf(journal, request);
    for (const { from, to, abortedAt, runId } of journal.attempts.filter(
      (one) => one.tag === tag,
    )) {
      if (hasFault(journal, 0, from, ["stepClock"])) continue;
      if (startAt > request.call.from || deadline < Infinity) judged();
      if (from < startAt) yield `${runId} started ${Math.ceil(startAt - from)} ms early`;
      if (from > deadline) yield `${runId} started ${Math.ceil(from - deadline)} ms late`;
      const overMs = isUndisturbed(journal) ? Math.min(to, abortedAt) - deadline : 0;
      if (overMs > START_MS) yield `${runId} ran ${Math.ceil(overMs)} ms past its deadline`;
    }
    if (!stored?.isNew || job.id !== undefined || !isUndisturbed(journal)) continue;
    const { at = 0 } =
      journal.events.find(
        (one) =>
          one.type === "job.failed" && one.jobId === stored.id && one.namespace === namespace,
      ) ?? {};
    const lateMs = at - START - deadline;
    if (lateMs > DEADLINE_POLL_MS) yield `${stored.id} failed ${Math.ceil(lateMs)} ms late`;
  }
}

/** The latest time at which the deadline of a request can be. */
function deadlineOf(journal: Journal, request: Request): number {
  const { job, call } = request;
  if (job.debounce || wasCalled(journal, "retry", "retryMany", "reschedule")) return Infinity;
  if (job.after && !isUndisturbed(journal)) return Infinity;
  const [, startAt] = startOf(request);
  const releasedAt = job.after ? readyAt(journal, request) + NOTICE_MS : call.to;
  // The wait for `startAt` is rounded up to a second.
  const countedFrom = startAt > call.from ? Math.max(releasedAt, startAt) + 1_000 : releasedAt;
  return countedFrom + (job.activeDeadlineSeconds ?? Infinity) * 1_000;
}

/** When a request was stored, and all its dependencies had returned for the last time. */
function readyAt({ attempts }: Journal, { job, call, namespace }: Request): number {
  const ends = (job.after ?? []).map(
    (id) =>
      attempts.findLast((one) => one.runId === runIdOf(namespace, id) && one.outcome === "returned")
        ?.to ?? Infinity,
  );
  return Math.max(call.to, ...ends);
}

/** Whether workers ran all the time, and learned of each change without delay. */
const isUndisturbed = ({ faults, releases, claimMs }: Journal): boolean =>
  faults.length === 0 && claimMs === 0 && releases.every(({ isScript }) => !isScript);

/** A Job that nothing holds back starts soon, if a worker or a `runDue` call has a free slot. */
function* starts(journal: Journal, judged: Tally): Iterable<string> {
  const { faults, claimMs, attempts, calls, releases } = journal;
  if (
    faults.length > 0 ||
    claimMs > 0 ||
    wasPaused(journal) ||
    wasCalled(journal, "retry", "retryMany", "reschedule")
  )
    return;
  const [{ isScript, concurrency: slots = 10 } = {}] = releases;
  for (const [tag, request] of journal.requests) {
    const { job, stored } = request;
    const first = attempts.find((one) => one.tag === tag);
    const isLimited = limitsOf(journal, job.work).some(
      (one) => one.concurrency || one.rateLimit || one.ordered,
    );
    if (first === undefined || !stored?.isNew || first.runId.includes("rerun")) continue;
    if (isLimited || job.debounce || job.unique) continue;
    const from = Math.max(readyAt(journal, request), startOf(request)[1]);
    const to = from + NOTICE_MS;
    const busy = attempts.filter((one) => one.from < to && one.to > from).length;
    const hasSlot = isScript ? calls.some((call) => isWorking(call, from, to, busy)) : slots > busy;
    if (hasSlot) judged();
    if (hasSlot && first.from > to)
      yield `${first.runId} waited ${Math.ceil(first.from - from)} ms`;
  }
}

function isWorking(call: Call, from: number, to: number, busy: number): boolean {
  const { maxSeconds = 0, concurrency = 10 } = (call.args[0] ?? {}) as RunDueOptions;
  const end = Math.min(call.to, call.from + maxSeconds * 1_000);
  return call.method === "runDue" && call.from <= from && end >= to && concurrency > busy;
}

function* dependencies({ attempts, requests }: Journal, judged: Tally): Iterable<string> {
  for (const { tag, from, runId } of attempts) {
    const { job, namespace = "" } = requests.get(tag) ?? {};
    if (job?.onDependencyFailure === "Continue") continue;
    for (const other of job?.after?.map((id) => runIdOf(namespace, id)) ?? []) {
      judged();
      const ended = attempts.filter((one) => one.runId === other && one.to <= from);
      if (!ended.some(({ outcome }) => outcome === "returned")) yield `${runId} overtook ${other}`;
    }
  }
}

/** Nothing starts during a pause, which lasts until its own end or `resumeWork`. */
function* pauses(journal: Journal, judged: Tally): Iterable<string> {
  const { calls, attempts } = journal;
  for (const pause of calls.filter(({ method }) => method === "pauseWork")) {
    if (pause.error !== undefined || pause.hasCrashed) continue;
    const { work, group, until } = scopeOfPause(pause);
    const resumes = calls.filter((call) => {
      if (call.method !== "resumeWork" || call.to + delayOf(journal) < pause.from) return false;
      const scope = scopeOfPause(call);
      return shareQueue(journal, scope.work, work, "ever") && scope.group === group;
    });
    judged();
    const end = Math.min(until, ...resumes.map(({ from }) => from));
    for (const attempt of attempts) {
      const { from, runId } = attempt;
      // A handler that a deploy adds brings its pause to the queue only then.
      const isShared = journal.releases.every((release) => work in release.work);
      const isInQueue = isShared
        ? shareQueue(journal, attempt.work, work, "always")
        : attempt.work === work;
      const isCovered = isInQueue && (!group || groupOf(journal, attempt) === group);
      const isDuring =
        from > pause.to + START_MS + 3 * (delayOf(journal) + journal.claimMs) && from < end;
      if (!isCovered || !isDuring || hasFault(journal, 0, from, ["stepClock"])) continue;
      yield `${runId} started during a pause`;
    }
  }
}

/** After a `RateLimitError` nothing of its scope starts, and in its own process at once. */
function* refusals(journal: Journal, judged: Tally): Iterable<string> {
  const { calls, attempts, claimMs } = journal;
  for (const { attempt: refused, work, group, from, until } of refusalsOf(journal)) {
    if (isExcused(journal, refused, refused) || hasFault(journal, 0, until, ["stepClock"]))
      continue;
    // The group of a schedule's run is not known.
    if (refused.refusal?.scope === "group" && !originOf(journal, refused.tag)) continue;
    const resumes = calls.filter((call) => call.method === "resumeWork" && call.to >= from);
    const faults = journal.faults.filter(({ to }) => to >= from);
    // The store's clock has whole milliseconds.
    const end = Math.min(until - 1, ...[...resumes, ...faults].map((one) => one.from));
    judged();
    for (const attempt of attempts) {
      const isInQueue = shareQueue(journal, attempt.work, work, "always");
      const isCovered = isInQueue && (!group || groupOf(journal, attempt) === group);
      const noticeMs = attempt.process === refused.process ? 0 : REFUSAL_NOTICE_MS + 3 * claimMs;
      if (!isCovered || attempt.from <= from + noticeMs || attempt.from >= end) continue;
      yield `${attempt.runId} started in the pause that ${refused.runId} had asked for`;
    }
  }
}

/** An occurrence creates at most one run. */
function* occurrences(journal: Journal, judged: Tally): Iterable<string> {
  // A schedule that was removed and created again is another one, with the same ids.
  if (wasCalled(journal, "remove") && hasFault(journal, 0, Infinity, ["stepClock"])) return;
  const runs = journal.attempts.filter(({ scheduledAt }) => scheduledAt !== undefined);
  for (const _ of runs) judged();
  for (const [first, next] of pairs(runs, ({ runId }) => runId)) {
    if (first.job !== next.job) yield `${next.runId} was created twice`;
  }
}

/** At rest, every Job has ended, or waits for a reason that is true. */
function* waits(journal: Journal, judged: Tally): Iterable<string> {
  const { end, calls } = journal;
  for (const { namespace, id, work, input, status, wait } of end?.jobs ?? []) {
    if (status !== "pending" && status !== "running") continue;
    judged();
    const blockers = end?.jobs.filter(
      (job) => job.namespace === namespace && wait?.blockedBy?.includes(job.id),
    );
    const isBlocked = blockers?.some((job) => job.status === "pending");
    const { job } = originOf(journal, (input as Input | undefined)?.tag ?? "") ?? {};
    const isTrue: Partial<Record<string, boolean | undefined>> = {
      paused: calls.some(
        ({ method, args }) =>
          method === "pauseWork" && shareQueue(journal, String(args[0]), work, "ever"),
      ),
      noWorker: !end?.handlers.includes(work),
      dependency: isBlocked || blockers?.some((job) => job.status === "failed"),
      delayed: job?.delaySeconds === LONG_WAIT_SECONDS,
      backoff: isDeepStrictEqual(job?.backoff, LONG_BACKOFF),
      debounced: isBlocked,
      // The law `wake-ups` checks these.
      snoozed: (input as Input | undefined)?.waits !== undefined,
      // A run that waits for another of its schedule names no blocker.
      ordered: isBlocked || (wait?.blockedBy === undefined && end?.jobs.some(isUnstartedRun(id))),
    };
    if (!isTrue[wait?.reason ?? ""]) yield `${id} is still ${status}: ${wait?.message}`;
  }
}

const isUnstartedRun =
  (id: string) =>
  (job: NonNullable<Journal["end"]>["jobs"][number]): boolean =>
    job.id !== id && job.status === "pending" && job.wait?.reason !== "ordered";

/** `counts()` agrees with `jobs()`. */
function* counts({ end }: Journal, judged: Tally): Iterable<string> {
  if (end === undefined) return;
  const listed = Map.groupBy(end.jobs, ({ work, status }) => `${work} ${status}`);
  for (const [work, byStatus] of Object.entries(end.counts)) {
    for (const [status, count] of Object.entries(byStatus)) {
      const length = listed.get(`${work} ${status}`)?.length ?? 0;
      if (count > 0) judged();
      if (length !== count) yield `${work} has ${count} ${status} Jobs, but lists ${length}`;
    }
  }
  for (const { work } of end.jobs) if (!(work in end.counts)) yield `${work} is not counted`;
}
