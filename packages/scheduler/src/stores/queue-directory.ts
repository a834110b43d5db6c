import type { FlowLimits } from "@mesh/concurrency";
import {
  applyPatch,
  type LimitPatch,
  type RateChange,
  replacingPatch,
} from "@mesh/concurrency/internal";
import type { HandlerRecord } from "./flow.ts";

// Derives from the stored handler records which handlers form each queue, and which limits apply. A
// queue's limits are in the record with the queue's name. A handler that shares no queue is a queue
// of its own.

/** The override that lifts all limits. */
const NO_LIMITS = "{}";

export interface QueueEntry {
  readonly name: string;
  readonly handlers: readonly string[];
  /** Whether the queue was declared as a shared queue. It may still have only one handler. */
  readonly isShared: boolean;
  /** The limits in force, as JSON: the override, or else the declared ones. Undefined for none. */
  readonly limits: string | undefined;
  /** The limits that the code declares, as JSON, whether or not they are overridden. */
  readonly declaredLimits: string | undefined;
  readonly hasOverride: boolean;
}

export interface QueueDirectory {
  /** The queues that have a handler. */
  readonly queues: readonly QueueEntry[];
  /** The queue with this name, or of this handler. An unknown name is a queue without limits. */
  find(name: string): QueueEntry;
}

const limitsInForce = ({ limits, override = limits }: HandlerRecord): string | undefined =>
  override === NO_LIMITS ? undefined : override;

export function queueDirectory(records: readonly HandlerRecord[]): QueueDirectory {
  const byName = new Map(records.map((record) => [record.work, record]));
  const members = Map.groupBy(
    records.filter(({ isQueueOnly }) => !isQueueOnly),
    ({ work, queue = work }) => queue,
  );
  const entryOf = (name: string): QueueEntry => {
    const record = byName.get(name) ?? { work: name };
    const own = members.get(name);
    return {
      name,
      handlers: own?.map(({ work }) => work).sort() ?? [name],
      isShared: own?.some(({ queue }) => queue !== undefined) ?? false,
      limits: limitsInForce(record),
      declaredLimits: record.limits,
      hasOverride: record.override !== undefined,
    };
  };
  const entries = new Map(Array.from(members.keys(), (name) => [name, entryOf(name)]));
  return {
    queues: [...entries.values()],
    find(name) {
      const queue = byName.get(name)?.queue ?? name;
      return entries.get(queue) ?? entryOf(queue);
    },
  };
}

/** Selects the pauses or leases that are stored under the queue's name or one of its handlers. */
export function ofQueue<T>(
  { name, handlers }: QueueEntry,
  byWork: ReadonlyMap<string, readonly T[]>,
): readonly T[] {
  return [...new Set([name, ...handlers])].flatMap((work) => byWork.get(work) ?? []);
}

/**
 * The records to store for `saveHandlers`: the newly declared ones, with their stored overrides.
 */
export const keepingOverrides =
  (records: readonly HandlerRecord[]) =>
  (stored: ReadonlyMap<string, HandlerRecord>): readonly HandlerRecord[] =>
    records.map((record) => keepOverride(record, stored.get(record.work)));

/**
 * A newly declared record under the override of the one `before` it. A change of `ordered` in the
 * declaration prevails over the override, because handlers depend on ordering for correctness.
 */
export function keepOverride(record: HandlerRecord, before = record): HandlerRecord {
  const { ordered: _, ...others } = storedPatch(before);
  const hasNewOrder =
    !isUndeclared(before) && limitsOf(record.limits).ordered !== limitsOf(before.limits).ordered;
  return patched(record, hasNewOrder ? others : storedPatch(before));
}

/** An override without a patch was stored by a release up to 0.5.0, and replaces all limits. */
function storedPatch({ patch, override }: HandlerRecord): LimitPatch {
  if (override === undefined) return {};
  return patch === undefined ? replacingPatch(limitsOf(override)) : JSON.parse(patch);
}

function patched(record: HandlerRecord, patch: LimitPatch): HandlerRecord {
  if (Object.keys(patch).length === 0) return { ...record, patch: undefined, override: undefined };
  const override = JSON.stringify(applyPatch(limitsOf(record.limits), patch));
  return { ...record, patch: JSON.stringify(patch), override };
}

/** Whether the record holds only an override, for a name that no worker has declared. */
export const isUndeclared = ({ isQueueOnly, queue }: HandlerRecord): boolean =>
  isQueueOnly === true && queue === undefined;

/** The record to store for `saveOverride`. */
export const withOverride =
  (queue: string, patch: LimitPatch | undefined) =>
  (stored: ReadonlyMap<string, HandlerRecord>): readonly HandlerRecord[] => {
    const record = stored.get(queue) ?? { work: queue, isQueueOnly: true };
    return [patched(record, patch ? { ...storedPatch(record), ...patch } : {})];
  };

/** A function that computes the handler records to store from the currently stored ones. */
export type RecordChange = ReturnType<typeof keepingOverrides>;

/**
 * The queues whose rate limit changes when `after` replaces their records, so that their counted
 * starts must be converted. The starts of a removed limit are left to expire, and count again if
 * the limit returns before then.
 */
export function rateChanges({
  before,
  after,
}: {
  readonly before: readonly HandlerRecord[];
  readonly after: readonly HandlerRecord[];
}): readonly (RateChange & { readonly work: string })[] {
  const stored = new Map(before.map((record) => [record.work, limitsInForce(record)]));
  return after.flatMap((record) => {
    const { work } = record;
    const [from, to] = [stored.get(work), limitsInForce(record)].map(
      (text) => limitsOf(text).rateLimit,
    );
    if (to === undefined) return [];
    const isSame = from?.perSeconds === to.perSeconds && !from.perGroup === !to.perGroup;
    return isSame ? [] : { work, from, to };
  });
}

/** The limits in force for the queue `name`, given all stored records. */
export const queueLimitsOf = (records: readonly HandlerRecord[], name: string): FlowLimits =>
  limitsOf(limitsInForce(records.find(({ work }) => work === name) ?? { work: name }));

const limitsOf = (text = NO_LIMITS): FlowLimits => JSON.parse(text);
