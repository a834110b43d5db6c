import type { Instant } from "@mesh/input";
import type { JobWaitFor } from "@mesh/jobs";
import { isPermanentError } from "../model/errors.ts";
import { SNOOZE } from "./attempt.ts";
import { type Steps, storedName } from "./steps.ts";
import { once, type Race, waitPromise } from "./wait-promise.ts";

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
  run<T>(name: string, check: () => Promise<Checked<T>>, key?: string): Promise<T>;
  /** Whether one was begun and not awaited, so that it may still be under way. */
  hasForgotten(): boolean;
  unmet(): readonly Unmet[];
}

interface Wait {
  readonly label: string;
  readonly check: () => Promise<Checked<unknown>>;
}

export function attemptWaits(steps: Steps): Waits {
  const unmet = new Map<Wait, Unmet>();
  const forgotten = new Set<Wait>();
  const winners = new Map<string, Promise<number | undefined>>();
  const winnerOf = async (race: Race<Wait>): Promise<Wait | undefined> => {
    const name = storedName("race", ...race.map(({ label }) => label));
    if (!winners.has(name)) winners.set(name, decideRace(steps, name, race));
    return race[(await winners.get(name)) ?? -1];
  };
  return {
    unmet: () => [...unmet.values()],
    hasForgotten: () => forgotten.size > 0,
    run<T>(name: string, check: () => Promise<Checked<T>>, key?: string) {
      const wait = {
        label: key === undefined ? name : `${name}\n${key}`,
        check: once(() => steps.track(name, check)),
      };
      const othersFinished = steps.watchOthers();
      const find = async (): Promise<Checked<T>> => {
        const found = await wait.check();
        if ("wait" in found) unmet.set(wait, found);
        return found;
      };
      const { promise, isRacing } = waitPromise<T, Wait>({
        member: wait,
        async result() {
          forgotten.delete(wait);
          const found = await find();
          if ("value" in found) return found.value;
          await othersFinished();
          steps.suspend();
          throw SNOOZE;
        },
        async hasLost(race) {
          forgotten.delete(wait);
          const winner = await winnerOf(race);
          if (winner === undefined || winner === wait) return false;
          unmet.delete(wait);
          return true;
        },
      });
      forgotten.add(wait);
      const begin = async (): Promise<unknown> => {
        // By then, a `Promise.race` around this call has subscribed.
        await undefined;
        return isRacing() || find();
      };
      steps.track(name, begin).catch(() => {});
      return promise;
    },
  };
}

/**
 * The index of the first wait that is over. It is stored as a step, so that a later run of the
 * handler has the same winner, and the losers read no message then.
 */
async function decideRace(
  steps: Steps,
  name: string,
  race: Race<Wait>,
): Promise<number | undefined> {
  const isOver = (wait: Wait): Promise<boolean> =>
    wait.check().then(
      (found) => "value" in found,
      (error) => isPermanentError(error) || Promise.reject(error),
    );
  const findFirst = async (): Promise<unknown> => {
    for (const [index, wait] of race.entries()) if (await isOver(wait)) return index;
    return SNOOZE;
  };
  return steps.track(name, () =>
    steps.runPlain(name, findFirst).then(Number, (error) => {
      if (error !== SNOOZE) throw error;
      return undefined;
    }),
  );
}
