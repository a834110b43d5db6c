import type { Instant } from "@mesh/input";
import type { JobWaitFor } from "@mesh/jobs";
import { SNOOZE } from "./attempt.ts";
import type { Steps } from "./steps.ts";

// `children` and `receive` end their attempt as a delayed step does: they throw, and the handler
// later runs again. They first let the steps beside them finish, which may cause what they await.

/** What a call has found: its result, or what it must wait for and until when at most. */
export type Checked<T> = { readonly value: T } | Unmet;

export interface Unmet {
  /** Undefined for a short delay. */
  readonly wait: JobWaitFor | undefined;
  readonly until: Instant;
}

/** The waits of one attempt. */
export interface Waits {
  run<T>(name: string, check: () => Promise<Checked<T>>): Promise<T>;
  /** Whether one was begun and not awaited, so that it may still be under way. */
  hasForgotten(): boolean;
  readonly unmet: readonly Unmet[];
}

export function attemptWaits(steps: Steps): Waits {
  const unmet: Unmet[] = [];
  let forgotten = 0;
  return {
    unmet,
    hasForgotten: () => forgotten > 0,
    run(name, check) {
      const othersFinished = steps.watchOthers();
      const checking = steps.track(name, async () => {
        const found = await check();
        if ("wait" in found) unmet.push(found);
        return found;
      });
      checking.catch(() => {});
      forgotten += 1;
      return whenAwaited(async () => {
        forgotten -= 1;
        const found = await checking;
        if ("value" in found) return found.value;
        await othersFinished();
        steps.suspend();
        throw SNOOZE;
      });
    },
  };
}

/** Lets a handler begin a wait, do something else, and await it later. */
function whenAwaited<T>(start: () => Promise<T>): Promise<T> {
  let promise: Promise<T> | undefined;
  const started = (): Promise<T> => {
    promise ??= start();
    return promise;
  };
  return {
    // biome-ignore lint/suspicious/noThenProperty: it stands for a promise
    then: (onValue, onError) => started().then(onValue, onError),
    catch: (onError) => started().catch(onError),
    finally: (onEnd) => started().finally(onEnd),
    [Symbol.toStringTag]: "Promise",
  };
}
