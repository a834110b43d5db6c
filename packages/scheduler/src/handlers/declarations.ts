import type { FlowLimits } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import type { JobDefaults, WorkDefinition } from "../model/handler.ts";
import type { HandlerRecord, WorkerRecord } from "../stores/flow.ts";
import { storablePolicy } from "../validation/durations.ts";

// What a worker stores about its handlers and queues, and which of several workers gets its way.

/** A heartbeat further in the future is left over from before the clock was set back. */
const MAX_CLOCK_SKEW_MS = 60_000;

/** The limits of queues, by name. */
export type QueueLimits = Readonly<Record<string, FlowLimits | undefined>>;

/** Any process can fail a Job at its deadline, so all must know whether `onFailed` follows. */
export type StoredDefaults = JobDefaults & { readonly hasOnFailed?: true };

const json = (value: object): string | undefined =>
  JSON.stringify(value).replace(/^\{\}$/, "") || undefined;

/** The stored form of limits, in which the same limits are the same text. Undefined for none. */
export function limitsText({ concurrency, rateLimit, ordered }: FlowLimits): string | undefined {
  return json({ concurrency, rateLimit, ordered: ordered || undefined });
}

/** One record for each handler, and one for each queue that is not named after a handler. */
export function ownRecords(
  definitions: readonly (readonly [string, Omit<WorkDefinition, "handler" | "input">])[],
  queues: QueueLimits,
): readonly HandlerRecord[] {
  const limitsOf = (name: string): string | undefined =>
    Object.hasOwn(queues, name) ? limitsText(queues[name] ?? {}) : undefined;
  const shared = new Set(
    definitions.flatMap(([work, { queue = work }]) => (queue === work ? [] : queue)),
  );
  const records = new Map<string, HandlerRecord>();
  for (const work of shared) {
    records.set(work, { work, limits: limitsOf(work), queue: work, isQueueOnly: true });
  }
  for (const [work, definition] of definitions) {
    const { defaults, onFailed, queue = work } = definition;
    records.set(work, {
      work,
      limits: limitsText(definition) ?? limitsOf(work),
      defaults: json({ ...storablePolicy(defaults ?? {}), hasOnFailed: onFailed && true }),
      queue: shared.has(queue) ? queue : undefined,
    });
  }
  return [...records.values()];
}

/**
 * The records as this process would store them. It keeps what only others declare: a handler with
 * the name of one of its queues, and further handlers in the queue of one of its handlers.
 */
export function mergeRecords(
  own: readonly HandlerRecord[],
  stored: readonly HandlerRecord[],
): readonly HandlerRecord[] {
  const names = new Set(own.map(({ work }) => work));
  const byName = new Map(stored.map((record) => [record.work, record]));
  const joined = new Set(stored.flatMap(({ work, queue }) => (names.has(work) ? [] : queue)));
  return own.map((record) => {
    const { work, queue = work } = record;
    const before = byName.get(work);
    // Workers of earlier releases know no queues, and go on applying these limits.
    if (queue !== work) return { ...record, limits: before?.limits };
    if (!record.isQueueOnly) return joined.has(work) ? { ...record, queue } : record;
    return before ? { ...before, limits: record.limits, queue } : record;
  });
}

/** What a record declares, in words. Records that differ have different words. */
export function describeRecord(record: HandlerRecord): string {
  const { work, queue = work, limits = "{}", defaults = "{}" } = record;
  if (record.isQueueOnly) return `limits ${limits}`;
  if (queue !== work) return `the queue ${queue} and defaults ${defaults}`;
  return `${record.queue === undefined ? "" : "shared "}limits ${limits} and defaults ${defaults}`;
}

type Contender = Pick<WorkerRecord, "id" | "startedAt" | "works">;

interface OwnershipFacts {
  readonly self: Contender;
  readonly workers: readonly (Contender & Pick<WorkerRecord, "seenAt" | "expiresAt">)[];
  /** `self` has yet to claim its first Job. */
  readonly isStarting: boolean;
  readonly now: Instant;
}

/**
 * The handlers and queues of `self` whose records it stores: those for which it is the live worker
 * that started last, with ties going to the greater id. Unless a worker leaves, it gains no others
 * before `until`.
 *
 * A starting worker must not claim before anybody has declared, so it ignores a later one that is
 * still starting too, which shows in the lack of a second heartbeat.
 */
export function decideOwnership({ self, workers, isStarting, now }: OwnershipFacts): {
  readonly owned: readonly string[];
  readonly until: Instant;
} {
  const live = workers.filter(
    ({ seenAt, expiresAt }) => expiresAt > now && seenAt <= now + MAX_CLOCK_SKEW_MS,
  );
  // The others take an unlisted worker for dead, and would revert what it stores.
  if (!isStarting && !live.some(({ id }) => id === self.id)) return { owned: [], until: Infinity };
  const own = new Set(self.works);
  const later = live
    .filter(({ id, startedAt }) =>
      startedAt === self.startedAt ? id > self.id : startedAt > self.startedAt,
    )
    .filter(({ startedAt, seenAt }) => !isStarting || seenAt > startedAt)
    .filter(({ works }) => works.some((work) => own.has(work)));
  const taken = new Set(later.flatMap(({ works }) => works));
  return {
    owned: self.works.filter((work) => !taken.has(work)),
    until: Math.min(...later.map(({ expiresAt }) => expiresAt)),
  };
}
