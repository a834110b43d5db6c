import type { Instant } from "@mesh/input";
import type { JobWaitFor } from "@mesh/jobs";
import { isPermanentError } from "../model/errors.ts";
import { partsOf } from "../stores/custom/fallbacks.ts";
import { type AttemptHandle, SNOOZE } from "./attempt.ts";
import { duringOutage } from "./outage.ts";
import { type Steps, storedName } from "./steps.ts";
import { lazily, type Race, waitPromise } from "./wait-promise.ts";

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
  run<T>(call: WaitCall, check: () => Promise<Checked<T>>): Promise<T>;
  /** Whether one was begun and not awaited, so that it may still be under way. */
  hasUnawaited(): boolean;
  /** Those that the Job must wait for. A message that nothing awaits is not among them. */
  unmet(): readonly Unmet[];
}

interface WaitCall {
  readonly kind: JobWaitFor["kind"];
  readonly name: string;
  readonly key?: string | undefined;
}

interface Wait extends WaitCall {
  readonly check: () => Promise<Checked<unknown>>;
}

export function attemptWaits(handle: AttemptHandle, steps: Steps): Waits {
  const unmet = new Map<Wait, Unmet>();
  const unawaited = new Set<Wait>();
  const winners = new Map<string, Promise<number | undefined>>();
  const winnerOf = async (race: Race<Wait>): Promise<Wait | undefined> => {
    const name = storedName("race", ...race.map(({ name, key = "" }) => `${name}\n${key}`));
    if (!winners.has(name)) winners.set(name, decideRace(handle, steps, name, race));
    return race[(await winners.get(name)) ?? -1];
  };
  return {
    unmet: () =>
      [...unmet].flatMap(([wait, found]) =>
        unawaited.has(wait) && wait.kind === "message" ? [] : found,
      ),
    hasUnawaited: () => unawaited.size > 0,
    run<T>(call: WaitCall, check: () => Promise<Checked<T>>) {
      const wait = { ...call, check: lazily(() => steps.track(call.name, check)) };
      const others = steps.watchOthers();
      let isNeeded = false;
      const find = async (): Promise<Checked<T>> => {
        const found = await wait.check();
        if ("wait" in found) unmet.set(wait, found);
        return found;
      };
      const { promise, isRacing } = waitPromise<T, Wait>({
        member: wait,
        onUse: others.noteAwait,
        async result() {
          isNeeded = true;
          unawaited.delete(wait);
          const found = await find();
          if ("value" in found) return found.value;
          await others.finished();
          steps.suspend();
          throw SNOOZE;
        },
        async hasLost(race) {
          unawaited.delete(wait);
          const winner = await winnerOf(race);
          if (winner === undefined || winner === wait) return false;
          if (!isNeeded) unmet.delete(wait);
          return true;
        },
      });
      unawaited.add(wait);
      const begin = async (): Promise<unknown> => {
        // By then, a `Promise.race` around this call has subscribed.
        await undefined;
        return isRacing() || find();
      };
      steps.track(call.name, begin).catch(() => {});
      return promise;
    },
  };
}

/**
 * The index of the wait with the oldest message, or else of the first that is over. It is stored as
 * a step, so that a later run of the handler has the same winner, and the losers read no message.
 */
async function decideRace(
  handle: AttemptHandle,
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
    const { waits } = partsOf(handle.runtime.store);
    const unread = await duringOutage(handle, () => waits.unreadNames(handle.attempt.record));
    const arrived = unread.flatMap((name) =>
      race.filter((wait) => wait.kind === "message" && wait.name === name),
    );
    for (const wait of new Set([...arrived, ...race])) {
      if (await isOver(wait)) return race.indexOf(wait);
    }
    return SNOOZE;
  };
  return steps.track(name, () =>
    steps.runPlain(name, findFirst).then(Number, (error) => {
      if (error !== SNOOZE) throw error;
      return undefined;
    }),
  );
}
