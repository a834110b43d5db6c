import type { FlowLimits, RateChange } from "@mesh/concurrency";
import { groupBy } from "../model/collections.ts";
import type { HandlerRecord } from "./flow.ts";

// Which handlers form a queue, and the limits in force, as the stored records say. The record with
// a queue's name has its limits. A handler that shares no queue is a queue of its own.

/** The override that lifts all limits. */
export const NO_LIMITS = "{}";

export interface QueueEntry {
  readonly name: string;
  readonly handlers: readonly string[];
  /** Whether it is read as a shared queue, which it can be with a single handler. */
  readonly isShared: boolean;
  /** Those in force, as JSON; undefined for none. */
  readonly limits: string | undefined;
  /** Those of the code, in the same form. */
  readonly declaredLimits: string | undefined;
  readonly hasOverride: boolean;
}

export interface QueueDirectory {
  /** The queues that have a handler. */
  readonly queues: readonly QueueEntry[];
  /** The queue with this name, or of this handler. An unknown name is a queue without limits. */
  find(name: string): QueueEntry;
}

export const limitsInForce = ({ limits, override = limits }: HandlerRecord): string | undefined =>
  override === NO_LIMITS ? undefined : override;

export function queueDirectory(records: readonly HandlerRecord[]): QueueDirectory {
  const byName = new Map(records.map((record) => [record.work, record]));
  const members = groupBy(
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

/** Those of the pauses or leases that belong to the queue. A pause can have the queue's name. */
export function ofQueue<T extends { readonly work: string }>(
  { name, handlers }: QueueEntry,
  byWork: ReadonlyMap<string, readonly T[]>,
): readonly T[] {
  return [...new Set([name, ...handlers])].flatMap((work) => byWork.get(work) ?? []);
}

/** The records to store for `saveHandlers`: an override outlasts a declaration. */
export const keepingOverrides =
  (records: readonly HandlerRecord[]) =>
  (stored: ReadonlyMap<string, HandlerRecord>): readonly HandlerRecord[] =>
    records.map((record) => ({
      ...record,
      override: overrideFor(record, stored.get(record.work)),
    }));

/** Handlers rely on `ordered` to be correct, so a change of it also reaches the override. */
function overrideFor(record: HandlerRecord, before: HandlerRecord | undefined): string | undefined {
  if (before?.override === undefined || isUndeclared(before)) return before?.override;
  const { ordered } = limitsOf(record.limits);
  if (ordered === limitsOf(before.limits).ordered) return before.override;
  const { concurrency, rateLimit } = limitsOf(before.override);
  const { perGroup: _, ...others } = concurrency ?? {};
  const compatible = Object.keys(others).length === 0 ? undefined : others;
  return JSON.stringify({ concurrency: ordered ? compatible : concurrency, rateLimit, ordered });
}

/** The record holds nothing but an override. */
export const isUndeclared = ({ isQueueOnly, queue }: HandlerRecord): boolean =>
  isQueueOnly === true && queue === undefined;

/** The record to store for `saveOverride`. */
export const withOverride =
  (queue: string, override: string | undefined) =>
  (stored: ReadonlyMap<string, HandlerRecord>): readonly HandlerRecord[] => [
    { ...(stored.get(queue) ?? { work: queue, isQueueOnly: true }), override },
  ];

/** Makes the records to store from the stored ones. */
export type RecordChange = ReturnType<typeof keepingOverrides>;

/**
 * The queues whose counted starts must be converted when `after` replaces their records. Those of
 * a removed limit are left to expire, and count again if it returns before that.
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

const limitsOf = (text = NO_LIMITS): FlowLimits => JSON.parse(text);
