import { isStoreError } from "../stores/errors.ts";
import { waitAtMost } from "./clock.ts";
import { inNeutralContext } from "./neutral-context.ts";

const MAX_BATCH = 1000;
/** A batch that takes longer, for example on a lock, no longer delays the next. */
const SLOW_MS = 100;

/** Lets concurrent calls share a statement. `send` returns one result per item, in order. */
export function batched<Item, Result>(
  send: (items: readonly Item[]) => Promise<readonly Result[]>,
): (item: Item) => Promise<Result> {
  interface Call {
    readonly item: Item;
    readonly resolve: (result: Result) => void;
    readonly reject: (error: unknown) => void;
  }
  const sendAll = async (calls: readonly Call[]): Promise<void> => {
    try {
      const results = await send(calls.map(({ item }) => item));
      for (const [i, { resolve }] of calls.entries()) resolve(results[i] as Result);
    } catch (error) {
      // One item that the database refuses must not fail the others.
      const isRetried = calls.length > 1 && !isStoreError(error);
      for (const call of calls) {
        if (isRetried) void sendAll([call]);
        else call.reject(error);
      }
    }
  };
  const add = inBatches(sendAll);
  return (item) => new Promise((resolve, reject) => add({ item, resolve, reject }));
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
