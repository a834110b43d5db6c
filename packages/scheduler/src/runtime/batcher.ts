import { groupBy } from "../model/collections.ts";
import { isStoreError } from "../model/errors.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { waitAtMost } from "./clock.ts";

const MAX_BATCH = 1000;
/** A batch that takes longer, for example on a lock, no longer delays the next. */
const SLOW_MS = 100;

/**
 * Lets concurrent calls share a statement. `send` returns one result per item, in order.
 *
 * `lockOf` names the lock that an item can wait for. Such an item delays no other: a batch with
 * different locks `isMixed`, must give up on a lock early, and is then split. An item whose lock is
 * in a batch under way joins a later one.
 */
export function batched<Item, Result>(
  send: (items: readonly Item[], isMixed: boolean) => Promise<readonly Result[]>,
  lockOf?: (item: Item) => string | undefined,
): (item: Item) => Promise<Result> {
  interface Call {
    readonly item: Item;
    readonly lock: string | undefined;
    readonly resolve: (result: Result) => void;
    readonly reject: (error: unknown) => void;
  }
  /** The locks of the batches under way, each with the calls that wait for its end. */
  const busy = new Map<string | undefined, Call[]>();

  const sendOrSplit = async (calls: readonly Call[], onEnd = release): Promise<void> => {
    const isMixed = calls.some(({ lock }) => lock !== calls[0]?.lock);
    try {
      const items = calls.map(({ item }) => item);
      const results = await send(items, isMixed);
      for (const [i, { resolve }] of calls.entries()) resolve(results[i] as Result);
    } catch (error) {
      // One item that the database refuses must not fail the others.
      if (calls.length === 1 || isStoreError(error)) for (const call of calls) call.reject(error);
      else if (isMixed) return void halves(calls).map((half) => sendOrSplit(half));
      else await Promise.all(calls.map((call) => sendOrSplit([call], () => undefined)));
    }
    onEnd(calls);
  };
  const release = (calls: readonly Call[]): void => {
    for (const { lock } of calls) {
      const waiting = busy.get(lock);
      if (busy.delete(lock)) waiting?.forEach(add);
    }
  };
  const add = inBatches(async (calls: readonly Call[]) => {
    const free = calls.filter((call) => busy.get(call.lock)?.push(call) === undefined);
    for (const { lock } of free) if (lock !== undefined) busy.set(lock, []);
    if (free.length > 0) await sendOrSplit(free);
  });
  return (item) =>
    new Promise((resolve, reject) => add({ item, lock: lockOf?.(item), resolve, reject }));
}

/** Lets concurrent calls share a statement. `send` returns one result per item, in order. */
export function gather<Item, Result>(
  send: (items: readonly Item[]) => Promise<readonly Result[]>,
): (item: Item) => Promise<Result> {
  return batched((items) => send(items));
}

/** The calls of one lock stay together. */
function halves<Call extends { readonly lock: string | undefined }>(
  calls: readonly Call[],
): readonly (readonly Call[])[] {
  const groups = [...groupBy(calls, ({ lock }) => lock ?? "").values()];
  const middle = groups.length >> 1;
  return [groups.slice(0, middle).flat(), groups.slice(middle).flat()];
}

/**
 * Returns a function that adds an item. A lone item is sent at once, and those that arrive
 * meanwhile form the next batch. `send` must not reject.
 */
function inBatches<Item>(send: (items: readonly Item[]) => Promise<void>): (item: Item) => void {
  const waiting: Item[] = [];
  let isSending = false;
  const sendWaiting = async (): Promise<void> => {
    while (waiting.length > 0) {
      await waitAtMost(send(waiting.splice(0, MAX_BATCH)), SLOW_MS);
    }
    isSending = false;
  };
  return (item) => {
    waiting.push(item);
    if (isSending) return;
    isSending = true;
    // A batch runs in no caller's context. Fake timers replace queueMicrotask, but not promises.
    void inNeutralContext(() => Promise.resolve().then(sendWaiting));
  };
}
