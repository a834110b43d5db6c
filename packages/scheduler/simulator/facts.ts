import { applyPatch, type LimitPatch, patchOf } from "@mesh/concurrency/internal";
import type {
  EnqueuedJob,
  FlowLimits,
  LimitChanges,
  PauseOptions,
  SendOptions,
} from "../src/index.ts";
import {
  type Attempt,
  type Call,
  type Fault,
  type Journal,
  type Request,
  runIdOf,
} from "./journal.ts";
import { type Definition, type Method, START } from "./scenario.ts";

// What the laws derive from a journal.

/** One of the manual's guarantees, as a check that yields its violations. */
export type Law = (journal: Journal, judged: Tally) => Iterable<string>;

/** Counts a case in which a law could have been broken. A law can tell kinds of cases apart. */
export type Tally = (kind?: string) => void;

/** The longest lease in a scenario. */
const LEASE_MS = 30_000;
/** How long an idle worker can take to learn that a Job may start. */
export const NOTICE_MS = 2_500;
/** The types of the events that end a Job. */
export const ENDS = /^job\.(succeeded|failed|cancelled)$/;

/** Each attempt with the next one that has the same key. */
export function pairs(attempts: readonly Attempt[], keyOf: (attempt: Attempt) => string) {
  return [...Map.groupBy(attempts, keyOf).values()].flatMap((own) =>
    own.slice(1).map((next, i) => [own[i] as Attempt, next] as const),
  );
}

export function hasFault(
  { faults }: Journal,
  from: number,
  to: number,
  kinds: readonly Fault["kind"][] = ["crash", "deploy", "outage", "loseReplies", "stepClock"],
): boolean {
  return faults.some((fault) => kinds.includes(fault.kind) && fault.from <= to && fault.to >= from);
}

/** Whether an abort or a fault may have kept the end of `first` from counting. */
export const isExcused = (journal: Journal, first: Attempt, next: Attempt): boolean =>
  first.abortCode !== undefined ||
  hasFault(journal, first.from - LEASE_MS, Math.max(next.from, first.to)) ||
  delayOf(journal) > 0;

/** The attempts that hold a slot when this one starts, including itself. */
export function runningAt(journal: Journal, attempt: Attempt): readonly Attempt[] {
  const { from: now } = attempt;
  const started = journal.attempts.slice(0, journal.attempts.indexOf(attempt) + 1);
  return started.filter(({ from, to, startsAtEnd = Infinity, abortedAt, abortCode, process }) => {
    const graceMs = (journal.releases[process]?.graceSeconds ?? 20) * 1_000;
    const abandonedAt = abortedAt + (abortCode === "leaseLost" ? 0 : graceMs);
    const isHeld =
      now < Math.min(to, abandonedAt) || (from === now && started.length <= startsAtEnd);
    // A step forward ends leases early, and an outage ends that of a handler that was aborted.
    const kinds: Fault["kind"][] = abortedAt < now ? ["stepClock", "outage"] : ["stepClock"];
    return isHeld && !hasFault(journal, from - LEASE_MS, now, kinds);
  });
}

export const wasCalled = ({ calls }: Journal, ...methods: Method[]): boolean =>
  calls.some(({ method }) => methods.includes(method));

/** The longest delay of a request or reply. */
export const delayOf = ({ faults }: Journal): number =>
  Math.max(0, ...faults.map(({ ms = 0 }) => ms));

/** Any of them may have been in force. */
export const definitionsOf = ({ releases }: Journal, work: string): readonly Definition[] =>
  releases.flatMap((release) => release.work[work as "a"] ?? []);

/** The queues that the handler has been in. */
export const queuesOf = (journal: Journal, work: string): readonly string[] => [
  ...new Set(definitionsOf(journal, work).map(({ queue = work }) => queue)),
];

/** Whether two handlers have shared their limits all the time, or else at some time. */
export function shareQueue(
  journal: Journal,
  a: string,
  b: string,
  when: "always" | "ever",
): boolean {
  const [ofA, ofB] = [queuesOf(journal, a), queuesOf(journal, b)];
  const isFixed = ofA.length + ofB.length === 2;
  return a === b || ((when === "ever" || isFixed) && ofA.some((queue) => ofB.includes(queue)));
}

/** The limits that may have been in force for the handler's queue. */
export function limitsOf(journal: Journal, work: string): readonly FlowLimits[] {
  const queues = queuesOf(journal, work);
  const shared = journal.releases.flatMap((release) =>
    queues.flatMap((name) => release.queues?.[name] ?? []),
  );
  const declared = [...definitionsOf(journal, work).filter(({ queue }) => !queue), ...shared];
  // Any call may have failed or been reset, and concurrent ones apply in either order. A call for
  // one group counts as one for all groups, which only widens what may have been in force.
  const own = journal.calls
    .filter(({ method, args }) => method === "setLimits" && queues.includes(args[0] as string))
    .flatMap(({ args }) => (args[1] ? patchOf(args[1] as LimitChanges) : []));
  const patches = new Map<string, LimitPatch>([["{}", {}]]);
  for (const patch of own) {
    for (const earlier of [...patches.values()]) {
      for (const both of [
        { ...earlier, ...patch },
        { ...patch, ...earlier },
      ]) {
        patches.set(JSON.stringify(Object.entries(both).sort()), both);
      }
    }
  }
  return [...patches.values()].flatMap((patch) => declared.map((one) => applyPatch(one, patch)));
}

/** The values that a field of the Job may have, from the request or from defaults. */
export function valuesOf<K extends keyof NonNullable<Definition["defaults"]>>(
  journal: Journal,
  job: EnqueuedJob,
  field: K,
): readonly EnqueuedJob[K][] {
  const defaults = definitionsOf(journal, job.work).map((one) => one.defaults?.[field]);
  return job[field] === undefined ? (defaults as EnqueuedJob[K][]) : [job[field]];
}

/** What was asked for with this tag, by a caller or by a parent. */
export const originOf = ({ requests, children }: Journal, tag: string) =>
  requests.get(tag) ?? children.get(tag);

export function groupOf(journal: Journal, { tag }: Attempt): string | undefined {
  const { namespace, job } = originOf(journal, tag) ?? {};
  return job?.group && `${namespace}/${job.group}`;
}

export function scopeOfPause({ args }: Call) {
  const [work, { namespace = "default", group, until }] = args as [string, PauseOptions];
  return {
    work,
    group: group && `${namespace}/${group}`,
    until: Number(until ?? Infinity) - START,
  };
}

/** The pauses that handlers have asked for. `group` is undefined for a queue, or if unknown. */
export const refusalsOf = (journal: Journal) =>
  journal.attempts.flatMap((attempt) => {
    const { work, to, refusal } = attempt;
    if (refusal === undefined) return [];
    const group = refusal.scope === "group" ? groupOf(journal, attempt) : undefined;
    return { attempt, work, group, from: to, until: to + refusal.seconds * 1_000 };
  });

/** Whether an operator or a handler has asked for a pause. */
export const wasPaused = (journal: Journal): boolean =>
  wasCalled(journal, "pauseWork") || refusalsOf(journal).length > 0;

/** The unique or debounce key of a request. */
export function keyOf(request: Pick<Request, "namespace" | "job"> | undefined): string | undefined {
  const { namespace, job } = request ?? {};
  if (job?.unique !== undefined) return `unique key ${namespace}/${job.work}/${job.unique}`;
  return job?.debounce && `debounce key ${namespace}/${job.work}/${job.debounce.key}`;
}

/** The other calls, under way at the same time, that have an id or key of this one. */
export function rivalsOf({ requests }: Journal, call: Call): readonly Call[] {
  const namesOf = (request: Request): readonly unknown[] =>
    [keyOf(request), request.job.id && `${request.namespace}/${request.job.id}`].filter(Boolean);
  const all = [...requests.values()];
  const own = all.filter((request) => request.call === call).flatMap(namesOf);
  return all
    .filter((request) => namesOf(request).some((name) => own.includes(name)))
    .map((request) => request.call)
    .filter((other) => other !== call && other.from < call.to && other.to > call.from);
}

/** Whether the Job may be deleted before the scenario ends. */
export const mayBeDeleted = (journal: Journal, job: EnqueuedJob): boolean =>
  wasCalled(journal, "delete", "deleteMany") ||
  TTLS.some((field) => valuesOf(journal, job, field).some((ttl) => ttl !== undefined));

const TTLS = [
  "ttlSecondsAfterFinished",
  "ttlSecondsAfterSucceeded",
  "ttlSecondsAfterFailed",
] as const;

/** The earliest and the latest time that a request can mean by `startAt` or `delaySeconds`. */
export function startOf({ job, call }: Request): readonly [earliest: number, latest: number] {
  const startAt = Number(job.startAt ?? START) - START;
  if (job.delaySeconds === undefined) return [startAt, startAt];
  return [Math.floor(call.from) + job.delaySeconds * 1_000, call.to + job.delaySeconds * 1_000];
}

export const isNewMessage = ({ result }: Call) => (result as { isNew: boolean } | undefined)?.isNew;

export const receiverOf = ({ args }: Call): string =>
  runIdOf((args[3] as SendOptions).namespace ?? "default", args[0] as string);

/** The calls of `send` that have added a message with this name for the Job. */
export const sentTo = ({ calls }: Journal, runId: string, name: string): readonly Call[] =>
  calls
    .filter((call) => call.method === "send" && isNewMessage(call))
    .filter((call) => receiverOf(call) === runId && call.args[1] === name);

/** The run ids of the parents that poll at rest, because an unfinished Job has a child's key. */
export function pollingParents({ end }: Journal): ReadonlySet<string> {
  const unfinished = end?.jobs.filter(({ status }) => status === "pending") ?? [];
  const parents = unfinished.filter(({ wait }) =>
    unfinished.some(({ id }) => String(wait?.message).includes(`is in use by the Job ${id})`)),
  );
  return new Set(parents.map(({ namespace, id }) => runIdOf(namespace, id)));
}
