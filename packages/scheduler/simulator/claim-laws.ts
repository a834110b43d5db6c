import type { FlowLimits } from "../src/index.ts";
import { groupBy, sumOf } from "../src/model/collections.ts";
import {
  ENDS,
  groupOf,
  keyOf,
  type Law,
  limitsOf,
  NOTICE_MS,
  scopeOfPause,
  shareQueue,
  startOf,
  valuesOf,
} from "./facts.ts";
import type { Attempt, Journal, Request, Span } from "./journal.ts";
import { type Method, START } from "./scenario.ts";

// The guarantees that Jobs do start, and that idle workers are quiet.
//
// For a Job that waited long, the laws collect every span in which something may have held it back.
// The gaps between those spans are the times at which it was certainly startable.

export const CLAIM_LAWS: Readonly<Record<string, Law>> = { progress, overtaking, quiet };

/** After a worker has not used the room that others left it, they leave it none for this long. */
const NO_ROOM_MS = 5_500;
/** A start counts at most this much longer than its rate window. */
const RATE_MARGIN_MS = 100;
/** These change limits, or add Jobs and workers that the journal does not describe. */
const UNTRACKED: readonly Method[] = [
  "setLimits",
  "reschedule",
  "retry",
  "retryMany",
  "rerun",
  "runDue",
  "apply",
  "sync",
];

/** A Job's wait for its first attempt, as one worker with its handler sees it. */
interface Wait extends Span {
  readonly request: Request;
  readonly first: Attempt;
  readonly process: number;
  /** All attempts of its queue. */
  readonly attempts: readonly Attempt[];
  /** When it was paused or behind its key or ordered group, or the worker was full. */
  readonly blocked: readonly Span[];
  /** When the limits that workers share left no room. */
  readonly queueFull: readonly Span[];
  readonly groupFull: readonly Span[];
}

/** A Job that the limits allow starts soon, if a worker with its handler has a free slot. */
function* progress(journal: Journal): Iterable<string> {
  for (const wait of longWaits(journal)) {
    const { first, process, blocked, queueFull, groupFull } = wait;
    for (const { from, to } of gapsIn(wait, [...blocked, ...queueFull, ...groupFull])) {
      if (to - from <= noticeMsOf(journal)) continue;
      const span = `from ${Math.floor(from)} to ${Math.ceil(to)} ms`;
      yield `${first.runId} could have started in process ${process} ${span}`;
    }
  }
}

/** While a worker with room gets nothing from a queue, others do not keep starting later Jobs. */
function* overtaking(journal: Journal): Iterable<string> {
  const slots = sumOf(journal.releases, ({ concurrency = 10 }) => concurrency);
  for (const wait of longWaits(journal)) {
    const { first, process, attempts, blocked } = wait;
    const served = attempts.filter((one) => one.process === process);
    for (const { from, to } of gapsIn(wait, [...blocked, ...windowsOf(served, 0)])) {
      const count = countOvertakers(journal, wait, { from: from + NO_ROOM_MS, to });
      if (count > slots) yield `${count} Jobs overtook ${first.runId} beside process ${process}`;
    }
  }
}

/** Workers with nothing to start write nothing but heartbeats and postponed expiries. */
function* quiet({ end, requests, attempts }: Journal): Iterable<string> {
  const dependencies = [...requests.values()].flatMap(({ job }) => job.after ?? []);
  const children = attempts.filter(({ call }) => call).map(({ runId }) => runId);
  const listed = end?.jobs.filter(({ parent }) => parent).map(({ id }) => id) ?? [];
  const held = new Set([...dependencies, ...children, ...listed]);
  for (const [table, rows] of Object.entries(end?.idleWrites ?? {})) {
    if (["jobs", "job_counts"].includes(table) && rows <= held.size) continue;
    if (table !== "workers") yield `idle workers wrote ${rows} rows of ${table}`;
  }
}

const noticeMsOf = ({ claimMs }: Journal): number => NOTICE_MS + 3 * claimMs;

/** The starts of later Jobs in its group, or of other groups that have already had their turn. */
function countOvertakers(journal: Journal, wait: Wait, { from, to }: Span): number {
  const started = wait.attempts.filter((one) => one.from > from && one.from < to);
  const byGroup = groupBy(started, (one) => groupOf(journal, one) ?? "");
  const own = byGroup.get(groupOf(journal, wait.first) ?? "");
  if (own === undefined) {
    const wasFull = wait.groupFull.some((span) => span.from < to && span.to > from);
    return wasFull ? 0 : started.length - byGroup.size;
  }
  const priorityOf = ({ job }: Request): number => valuesOf(journal, job, "priority")[0] ?? 0;
  const priority = priorityOf(wait.request);
  const tags = [...journal.requests.keys()];
  const position = tags.indexOf(wait.first.tag);
  return own.filter(({ tag }) => {
    const other = journal.requests.get(tag) as Request;
    if (priorityOf(other) !== priority) return priorityOf(other) < priority;
    // A past `startAt`, or the place of a replaced Job, can put a later request ahead.
    if (other.job.startAt !== undefined || !other.stored?.isNew) return false;
    const isInBatch = other.call === wait.request.call && wait.from === other.call.to;
    return isInBatch ? tags.indexOf(tag) > position : other.call.from > wait.from;
  }).length;
}

/** The waits up to the first fault. A Job that never starts breaks the law `waits` instead. */
function* longWaits(journal: Journal): Iterable<Wait> {
  const { releases, requests, faults, calls } = journal;
  if (releases.some(({ isScript }) => isScript)) return;
  const untracked = calls.filter((call) => UNTRACKED.includes(call.method) || call.transaction);
  const parents = journal.attempts.filter(({ found }) => found);
  const horizon = Math.min(...[...faults, ...untracked, ...parents].map(({ from }) => from));
  const predecessorsOf = predecessorFinder(journal);
  for (const [work, own] of groupBy(journal.attempts, ({ work }) => work)) {
    // Before the first fault, only the first processes have run.
    const initial = { ...journal, releases: releases.slice(0, journal.machines), calls: [] };
    const [limits = {}] = limitsOf(initial, work);
    const works = ["a", "b"].filter((other) => shareQueue(initial, work, other, "always"));
    const attempts = journal.attempts.filter((one) => works.includes(one.work));
    const { queueFull, groupsFull, workersFull } = usageOf(initial, attempts, limits);
    for (const [tag, [first]] of groupBy(own, ({ tag }) => tag)) {
      const request = requests.get(tag);
      if (first === undefined || request?.stored === undefined || request.job.after) continue;
      if (hasEndedBefore(journal, request.stored.id, first)) continue;
      const debounceMs = (request.job.debounce?.seconds ?? 0) * 1_000;
      const from = Math.max(request.call.to + debounceMs, startOf(request)[1]);
      const to = Math.min(first.from, horizon);
      if (to - from <= NOTICE_MS) continue;
      const group = groupOf(journal, first);
      const groupFull = groupsFull.get(group ?? "") ?? [];
      const held = [
        ...pausesOf(journal, works, group),
        ...predecessorsOf(request, limits.ordered && group ? works : []),
      ];
      for (const [process, full] of workersFull.entries()) {
        if (releases[process]?.work[work as "a"] === undefined) continue;
        const blocked = [...held, ...full];
        yield { from, to, request, first, process, attempts, blocked, queueFull, groupFull };
      }
    }
  }
}

/** Then the attempt comes from a retry or a rerun, and the Job has not waited until then. */
function hasEndedBefore({ events }: Journal, id: string, { from }: Attempt): boolean {
  return events.some(
    ({ type, jobId, at }) => jobId === id && ENDS.test(type) && at - START < Math.floor(from),
  );
}

/** When a queue with these attempts, each of its groups and each worker had no room. */
function usageOf(journal: Journal, attempts: readonly Attempt[], limits: FlowLimits) {
  const { concurrency: { global, perProcess, perGroup } = {}, rateLimit, ordered } = limits;
  const atRate = (own: readonly Attempt[], isGroup: boolean): readonly Span[] =>
    rateLimit && (rateLimit.perGroup ?? false) === isGroup
      ? atLimit(windowsOf(own, rateLimit.perSeconds * 1_000 + RATE_MARGIN_MS), rateLimit.starts)
      : [];
  const groupsFull = new Map<string, readonly Span[]>();
  for (const [group, own] of groupBy(attempts, (one) => groupOf(journal, one) ?? "")) {
    if (group === "") continue;
    groupsFull.set(group, [...atLimit(own, ordered ? 1 : perGroup), ...atRate(own, true)]);
  }
  const workersFull = journal.releases.map(({ concurrency = 10 }, process) => {
    const isHere = (one: Attempt): boolean => one.process === process;
    const full = atLimit(journal.attempts.filter(isHere), concurrency);
    return [...full, ...atLimit(attempts.filter(isHere), perProcess)];
  });
  const queueFull = [...atLimit(attempts, global), ...atRate(attempts, false)];
  return { queueFull, groupsFull, workersFull };
}

/** The pauses of the queue with these handlers, or of the group in it, at their longest. */
function pausesOf({ calls }: Journal, works: readonly string[], group?: string): readonly Span[] {
  return calls.flatMap((pause) => {
    if (pause.method !== "pauseWork") return [];
    const scope = scopeOfPause(pause);
    if (!works.includes(scope.work) || (scope.group && scope.group !== group)) return [];
    const resume = calls.find((call) => {
      if (call.method !== "resumeWork" || call.from < pause.to || call.error) return false;
      const resumed = scopeOfPause(call);
      return resumed.work === scope.work && resumed.group === scope.group;
    });
    return { from: pause.from, to: Math.min(scope.until, resume?.to ?? Infinity) };
  });
}

/** Finds the lifetimes of the Jobs that may be ahead of a request in its key or ordered group. */
function predecessorFinder({ requests, events, attempts }: Journal) {
  const ends = groupBy(
    events.filter(({ type }) => ENDS.test(type)),
    ({ namespace, jobId }) => `${namespace}/${jobId}`,
  );
  const byTag = groupBy(attempts, ({ tag }) => tag);
  const lives = Array.from(requests, ([tag, request]) => {
    const endedAt = ends.get(`${request.namespace}/${request.stored?.id}`)?.at(-1)?.at ?? Infinity;
    const to = Math.max(endedAt - START, byTag.get(tag)?.at(-1)?.to ?? 0);
    return { request, key: keyOf(request), from: request.call.from, to };
  });
  return (own: Request, orderedWorks: readonly string[]): readonly Span[] => {
    const index = lives.findIndex(({ request }) => request === own);
    const ownKey = keyOf(own);
    return lives.filter(({ request: { job, call, stored }, key }, i) => {
      const isSameJob = own.job.id === undefined && stored?.id === own.stored?.id;
      if (i === index || isSameJob) return false;
      const isEarlier = call === own.call ? i < index : call.from <= own.call.to;
      if (key !== undefined && key === ownKey && isEarlier) return true;
      // A debounced Job keeps its place when a later request moves it to another group.
      const mayBeAhead = isEarlier || (job.debounce !== undefined && !stored?.isNew);
      return mayBeAhead && job.group === own.job.group && orderedWorks.includes(job.work);
    });
  };
}

const windowsOf = (attempts: readonly Attempt[], ms: number): readonly Span[] =>
  attempts.map(({ from }) => ({ from, to: from + ms }));

/** When at least `limit` of the spans overlap. */
function atLimit(spans: readonly Span[], limit = Infinity): readonly Span[] {
  const starts = spans.map(({ from }) => from).sort((a, b) => a - b);
  const ends = spans.map(({ to }) => to).sort((a, b) => a - b);
  // From start number n + limit, the limit is reached until end number n + 1.
  return starts
    .slice(limit - 1)
    .map((from, i) => ({ from, to: ends[i] as number }))
    .filter(({ from, to }) => from <= to);
}

/** The parts of `whole` that no span covers, and that are long enough to be noticed. */
function* gapsIn(whole: Span, spans: readonly Span[]): Iterable<Span> {
  const earlier = spans.filter(({ from }) => from < whole.to).sort((a, b) => a.from - b.from);
  let { from } = whole;
  for (const span of [...earlier, { from: whole.to, to: whole.to }]) {
    if (span.from - from > NOTICE_MS) yield { from, to: span.from };
    from = Math.max(from, span.to);
  }
}
