import type { FlowLimits } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { hasUndo } from "../model/failure-hook.ts";
import type { JobDefaults, WorkDefinition } from "../model/handler.ts";
import { storablePolicy } from "../model/spec.ts";
import type { Declared, HandlerRecord, StoredHooks, WorkerRecord } from "../stores/flow.ts";

// The limits and defaults that a worker stores for its handlers and queues, and which worker's
// version applies if several differ.

/** A heartbeat further in the future than this is ignored: the clock was set back since. */
const MAX_CLOCK_SKEW_MS = 60_000;

/** The limits of queues, by name. */
export type QueueLimits = Readonly<Record<string, FlowLimits | undefined>>;

export type StoredDefaults = JobDefaults & StoredHooks;

const json = (value: object): string | undefined =>
  JSON.stringify(value).replace(/^\{\}$/, "") || undefined;

/** Limits as canonical JSON, so that equal limits are equal strings. Undefined for no limits. */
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
    const hooks = { hasOnFailed: onFailed && true, hasUndo: hasUndo(definition) || undefined };
    records.set(work, {
      work,
      limits: limitsText(definition) ?? limitsOf(work),
      defaults: json({ ...storablePolicy(defaults ?? {}), ...hooks }),
      queue: shared.has(queue) ? queue : undefined,
    });
  }
  return [...records.values()];
}

/**
 * Merges this process's records with the stored ones. The result keeps what only other processes
 * declare: a handler named like one of this process's queues, and handlers that joined its queues.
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
    // Keep the handler's stored limits: workers of releases without shared queues still apply them.
    if (queue !== work) return { ...record, limits: before?.limits };
    if (!record.isQueueOnly) return joined.has(work) ? { ...record, queue } : record;
    return before ? { ...before, limits: record.limits, queue } : record;
  });
}

/** Describes a record's queue, limits and defaults. Records are also compared by this text. */
export function describeRecord(record: HandlerRecord): string {
  const { work, queue = work, limits = "{}", defaults = "{}" } = record;
  if (record.isQueueOnly) return `limits ${limits}`;
  if (queue !== work) return `the queue ${queue} and defaults ${defaults}`;
  return `${record.queue === undefined ? "" : "shared "}limits ${limits} and defaults ${defaults}`;
}

/** What a worker with these records lists as declared. */
export function declaredBy(records: readonly HandlerRecord[]): Declared {
  const isLimited = ({ work, queue = work, limits }: HandlerRecord): boolean =>
    limits !== undefined || queue !== work;
  return {
    limits: records.filter(isLimited).map(({ work }) => work),
    defaults: records.filter(({ defaults }) => defaults !== undefined).map(({ work }) => work),
  };
}

type Contender = Pick<WorkerRecord, "id" | "startedAt" | "works" | "declares">;

interface OwnershipFacts {
  readonly self: Contender;
  readonly workers: readonly (Contender & Pick<WorkerRecord, "seenAt" | "expiresAt">)[];
  /** True if `self` has not claimed its first Job yet. */
  readonly isStarting: boolean;
  readonly now: Instant;
}

/**
 * Finds the handlers and queues whose limits and defaults `self` may store: those for which it has
 * precedence among the live workers. A worker that declares limits precedes one with only defaults,
 * which precedes one with neither. Among equals, the one that started last precedes, and then the
 * greater id. `self` gains no others before `until`, unless a worker leaves.
 */
export function decideOwnership({ self, workers, isStarting, now }: OwnershipFacts): {
  readonly owned: readonly string[];
  readonly until: Instant;
} {
  const live = workers.filter(
    ({ seenAt, expiresAt }) => expiresAt > now && seenAt <= now + MAX_CLOCK_SKEW_MS,
  );
  // A worker that is not listed owns nothing: the others take it for dead, and would undo its
  // writes.
  if (!isStarting && !live.some(({ id }) => id === self.id)) return { owned: [], until: Infinity };
  const own = new Set(self.works);
  const rivals = live.flatMap((other) => {
    const isLater =
      other.startedAt === self.startedAt ? other.id > self.id : other.startedAt > self.startedAt;
    // A starting worker needs some stored limits before it claims, so it does not yield to an equal
    // that is also still starting (has no second heartbeat).
    const winsTie = isLater && (!isStarting || other.seenAt > other.startedAt);
    const taken = other.works.filter((work) => {
      const lead = rankOf(other, work) - rankOf(self, work);
      return own.has(work) && (lead > 0 || (lead === 0 && winsTie));
    });
    return taken.length === 0 ? [] : [{ taken, expiresAt: other.expiresAt }];
  });
  const taken = new Set(rivals.flatMap((rival) => rival.taken));
  return {
    owned: self.works.filter((work) => !taken.has(work)),
    until: Math.min(...rivals.map(({ expiresAt }) => expiresAt)),
  };
}

function rankOf({ declares }: Contender, work: string): number {
  if (declares?.limits.includes(work)) return 2;
  return declares?.defaults.includes(work) ? 1 : 0;
}
