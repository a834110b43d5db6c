import { isStoreError } from "../stores/errors.ts";
import { inNeutralContext } from "./neutral-context.ts";

const MAX_BATCH = 1000;
/** A batch that takes longer, for example on a lock, no longer delays the next. */
const SLOW_MS = 100;

/**
 * Lets concurrent calls share a statement. A lone call is sent at once, and calls that arrive
 * meanwhile form the next batch. Up to `parallel` batches are in flight if they are at least half
 * full. `send` returns one result per item, in order.
 */
export function batched<Item, Result>(
  send: (items: readonly Item[]) => Promise<readonly Result[]>,
  parallel = 1,
): (item: Item) => Promise<Result> {
  interface Call {
    readonly item: Item;
    readonly resolve: (result: Result) => void;
    readonly reject: (error: unknown) => void;
  }
  const waiting: Call[] = [];
  let inFlight = 0;
  const sendAlone = ({ item, resolve, reject }: Call): void => {
    send([item]).then(([result]) => resolve(result as Result), reject);
  };
  const sendNext = (): void => {
    if (waiting.length < (inFlight === 1 ? 1 : MAX_BATCH / 2)) {
      inFlight -= 1;
      return;
    }
    const batch = waiting.splice(0, MAX_BATCH);
    let hasContinued = false;
    const proceed = (): void => {
      if (hasContinued) return;
      hasContinued = true;
      clearTimeout(timer);
      sendNext();
    };
    const timer = setTimeout(proceed, SLOW_MS);
    send(batch.map(({ item }) => item))
      .then(
        (results) => batch.forEach(({ resolve }, i) => void resolve(results[i] as Result)),
        (error: unknown) => {
          // One item that the database refuses must not fail the others.
          const isRetried = batch.length > 1 && !isStoreError(error);
          for (const call of batch) {
            if (isRetried) sendAlone(call);
            else call.reject(error);
          }
        },
      )
      .finally(proceed);
  };
  return (item) =>
    new Promise((resolve, reject) => {
      waiting.push({ item, resolve, reject });
      if (inFlight >= (waiting.length < MAX_BATCH / 2 ? 1 : parallel)) return;
      inFlight += 1;
      // A batch runs in no caller's context. Fake timers replace queueMicrotask, but not promises.
      void inNeutralContext(() => Promise.resolve().then(sendNext));
    });
}
