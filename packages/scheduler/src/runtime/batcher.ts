import { isStoreError } from "../stores/errors.ts";
import { inNeutralContext } from "./neutral-context.ts";

/** The most that one statement takes. */
const MOST = 1000;
/** One that takes longer, as behind somebody's lock, holds up no other. */
const SLOW_MS = 100;

/**
 * Lets calls share a statement: a lone call goes at once, and while it is under way the next ones
 * gather and go together. `send` answers for each item, in their order.
 */
export function gather<Item, Answer>(
  send: (items: readonly Item[]) => Promise<readonly Answer[]>,
): (item: Item) => Promise<Answer> {
  interface Waiting {
    readonly item: Item;
    readonly done: (answer: Answer) => void;
    readonly failed: (error: unknown) => void;
  }
  let waiting: Waiting[] = [];
  let isBusy = false;
  const sendAlone = ({ item, done, failed }: Waiting): void => {
    send([item]).then(([answer]) => done(answer as Answer), failed);
  };
  const start = (): void => {
    const batch = waiting.slice(0, MOST);
    waiting = waiting.slice(MOST);
    let hasGoneOn = false;
    const goOn = (): void => {
      if (hasGoneOn) return;
      hasGoneOn = true;
      clearTimeout(slow);
      if (waiting.length > 0) start();
      else isBusy = false;
    };
    const slow = setTimeout(goOn, SLOW_MS);
    send(batch.map(({ item }) => item))
      .then(
        (answers) => {
          for (const [i, { done }] of batch.entries()) done(answers[i] as Answer);
        },
        (error: unknown) => {
          // What the database refuses for one is no fault of the others.
          const isShared = batch.length > 1 && !isStoreError(error);
          for (const one of batch) {
            if (isShared) sendAlone(one);
            else one.failed(error);
          }
        },
      )
      .finally(goOn);
  };
  return (item) =>
    new Promise((done, failed) => {
      waiting.push({ item, done, failed });
      if (isBusy) return;
      isBusy = true;
      // What is asked for in the same turn goes together, too, so it runs in no caller's context.
      // Fake timers replace queueMicrotask, but not promises.
      void inNeutralContext(() => Promise.resolve().then(start));
    });
}
