import type { FlowLimits } from "../src/index.ts";
import { type Due, dueTimes, endFinder, skewOf } from "./due-times.ts";
import { groupOf, keyOf, limitsOf, refusalsOf, scopeOfPause, shareQueue } from "./facts.ts";
import { type Attempt, type Journal, type Request, runIdOf, type Span } from "./journal.ts";
import type { Method } from "./scenario.ts";
import { atLimit, windowsOf } from "./spans.ts";

// For each attempt, the spans in which something may have held it back after it was due.
// The gaps between those spans are the times at which it was certainly startable.

/** A start counts at most this much longer than its rate window. */
const RATE_MARGIN_MS = 100;
/** These add Jobs, attempts and workers that the journal does not describe. */
const UNTRACKED: readonly Method[] = [
  "reschedule",
  "retry",
  "retryMany",
  "rerun",
  "runDue",
  "apply",
  "sync",
];

/** From when an attempt was due until it started. */
export interface Wait extends Span, Pick<Due, "attempt" | "cause"> {
  /** All attempts of its queue. */
  readonly attempts: readonly Attempt[];
  readonly isOrdered: boolean;
  /** When a fault had not yet worn off, or it was paused or behind its key or ordered group. */
  readonly held: readonly Span[];
  /** When the limits that workers share left no room. */
  readonly queueFull: readonly Span[];
  readonly groupFull: readonly Span[];
  /** The processes with its handler, each with the times at which it was full or no worker. */
  readonly workers: readonly { readonly process: number; readonly busy: readonly Span[] }[];
}

/** The waits up to the first untracked call. A Job that never starts breaks the law `waits`. */
export function* waitsOf(journal: Journal): Iterable<Wait> {
  const untracked = journal.calls.filter(
    (one) => UNTRACKED.includes(one.method) || one.transaction,
  );
  const horizon = Math.min(...untracked.map(({ from }) => from));
  const disturbed = disturbancesOf(journal);
  const predecessorsOf = predecessorFinder(journal);
  const refusals = refusalsOf(journal).map((one) => ({ ...one, to: one.until + skewOf(journal) }));
  const queues = new Map<string, Queue>();
  for (const { attempt, cause, at: from } of dueTimes(journal)) {
    const to = Math.min(attempt.from, horizon);
    if (from === Infinity || Math.min(from, attempt.from) >= horizon) continue;
    const known = knownAt(journal, to);
    const key = `${attempt.work} ${known.releases.length} ${known.calls.length}`;
    const queue = queues.get(key) ?? queueOf(known, attempt.work);
    queues.set(key, queue);
    const { works, groupsFull, ...usage } = queue;
    const group = groupOf(journal, attempt);
    const held = [
      ...disturbed,
      ...pausesOf(journal, works, group),
      ...refusals.filter((one) => works.includes(one.work) && (one.group ?? group) === group),
      ...predecessorsOf(attempt, queue.isOrdered ? works : []),
    ];
    yield {
      ...usage,
      from,
      to,
      attempt,
      cause,
      held,
      groupFull: groupsFull.get(group ?? "") ?? [],
    };
  }
}

/** Each fault and the lease after it, by when what a failed worker held is free again. */
export function disturbancesOf(journal: Journal): readonly Span[] {
  return journal.faults.map(({ from, to, stepMs = 0 }) => {
    const { releases } = knownAt(journal, to);
    const leaseMs = 1_000 * Math.max(...releases.map(({ leaseSeconds = 30 }) => leaseSeconds));
    return { from, to: to + Math.abs(stepMs) + leaseMs };
  });
}

/** The journal with only the releases and the changes of limits that can have had an effect. */
function knownAt(journal: Journal, at: number): Journal {
  const { releases, faults, calls } = journal;
  const restarts = faults.filter(({ kind }) => kind === "crash" || kind === "deploy");
  const later = restarts.filter(({ from }) => from > at).length;
  return {
    ...journal,
    releases: releases.slice(0, releases.length - later),
    calls: calls.filter(({ method, from }) => method === "setLimits" && from <= at),
  };
}

interface Queue extends Pick<Wait, "attempts" | "isOrdered" | "queueFull" | "workers"> {
  readonly works: readonly string[];
  readonly groupsFull: ReadonlyMap<string, readonly Span[]>;
}

/** When a handler's queue, each of its groups and each worker had no room under a limit. */
function queueOf(journal: Journal, work: string): Queue {
  const works = ["a", "b"].filter((other) => shareQueue(journal, work, other, "ever"));
  const attempts = journal.attempts.filter((one) => works.includes(one.work));
  const all = [...new Set(works.flatMap((one) => limitsOf(journal, one)))];
  const full = (own: readonly Attempt[], read: (limits: FlowLimits) => number | undefined) =>
    atLimit(own, Math.min(...all.map((limits) => read(limits) ?? Infinity)));
  const atRate = (own: readonly Attempt[], isGroup: boolean): readonly Span[] =>
    all.flatMap(({ rateLimit }) =>
      rateLimit && (rateLimit.perGroup ?? false) === isGroup
        ? atLimit(windowsOf(own, rateLimit.perSeconds * 1_000 + RATE_MARGIN_MS), rateLimit.starts)
        : [],
    );
  const groupsFull = new Map<string, readonly Span[]>();
  for (const [group, own] of Map.groupBy(attempts, (one) => groupOf(journal, one) ?? "")) {
    if (group === "") {
      groupsFull.set(
        group,
        full(own, ({ ordered }) => (ordered ? 1 : undefined)),
      );
      continue;
    }
    const spans = full(own, ({ ordered, concurrency }) => (ordered ? 1 : concurrency?.perGroup));
    groupsFull.set(group, [...spans, ...atRate(own, true)]);
  }
  const workers = [...journal.workers].flatMap(([process, { from, to }]) => {
    const release = journal.releases[process];
    if (release?.work[work as "a"] === undefined) return [];
    const isHere = (one: Attempt): boolean => one.process === process;
    const busy = [
      { from: -Infinity, to: from },
      { from: to, to: Infinity },
      ...atLimit(journal.attempts.filter(isHere), release.concurrency ?? 10),
      ...full(attempts.filter(isHere), ({ concurrency }) => concurrency?.perProcess),
    ];
    return { process, busy };
  });
  const queueFull = [
    ...full(attempts, (one) => one.concurrency?.global),
    ...atRate(attempts, false),
  ];
  const isOrdered = all.some(({ ordered }) => ordered);
  return { works, attempts, isOrdered, queueFull, groupsFull, workers };
}

/** The pauses of the queue with these handlers, or of the group in it, at their longest. */
function pausesOf(journal: Journal, works: readonly string[], group?: string): readonly Span[] {
  const { calls } = journal;
  return calls.flatMap((pause) => {
    if (pause.method !== "pauseWork") return [];
    const scope = scopeOfPause(pause);
    if (!works.includes(scope.work) || (scope.group && scope.group !== group)) return [];
    const resume = calls.find((call) => {
      if (call.method !== "resumeWork" || call.from < pause.to) return false;
      if (call.error || call.hasCrashed) return false;
      const resumed = scopeOfPause(call);
      return resumed.work === scope.work && resumed.group === scope.group;
    });
    const to = Math.min(scope.until + skewOf(journal), resume?.to ?? Infinity);
    return { from: pause.from, to };
  });
}

/** Finds the lifetimes of the Jobs that may be ahead of an attempt in its key or ordered group. */
function predecessorFinder(journal: Journal) {
  const { requests, children, attempts } = journal;
  const endOf = endFinder(journal);
  const byTag = Map.groupBy(attempts, ({ tag }) => tag);
  const lives = [...requests, ...children].map(([tag, origin]) => {
    const { call, stored } = origin as Partial<Request>;
    const last = byTag.get(tag)?.at(-1);
    const runId = stored ? runIdOf(origin.namespace, stored.id) : (last?.runId ?? "");
    const to = Math.max(endOf(runId), last?.to ?? 0);
    return { job: origin.job, key: keyOf(origin), call, stored, from: call?.from ?? 0, to };
  });
  const positions = new Map([...requests.keys(), ...children.keys()].map((tag, i) => [tag, i]));
  return ({ tag, from }: Attempt, orderedWorks: readonly string[]): readonly Span[] => {
    const index = positions.get(tag) as number;
    const own = lives[index] as (typeof lives)[number];
    if (own.key === undefined && orderedWorks.length === 0) return [];
    return lives.filter(({ job, call, stored, key }, i) => {
      const isSameJob = own.job.id === undefined && stored && stored.id === own.stored?.id;
      if (i === index || isSameJob) return false;
      // The time at which a child was stored is not known.
      const isInBatch = call !== undefined && call === own.call;
      const isEarlier = isInBatch ? i < index : (call?.from ?? 0) <= (own.call?.to ?? from);
      if (key !== undefined && key === own.key && isEarlier) return true;
      // A debounced Job keeps its place when a later request moves it to another group.
      const mayBeAhead = isEarlier || (job.debounce !== undefined && !stored?.isNew);
      return mayBeAhead && job.group === own.job.group && orderedWorks.includes(job.work);
    });
  };
}
