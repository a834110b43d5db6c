// Keeps a replay on the path of the earlier execution, where code outside any step could lead it
// elsewhere: a timer that won a race, or a stored error that lacks something.

import { quote } from "@mesh/input";
import { PermanentError } from "../../model/errors.ts";
import { realTimers } from "../../model/real-timers.ts";
import { plainAwaitsIn } from "./awaits.ts";
import type { CallState, PendingCall } from "./call-state.ts";
import type { Origin, StoredCall } from "./journal.ts";
import type { Graph } from "./promise-graph.ts";

/** How much longer than in the earlier execution a timer may take. */
const TIMER = { factor: 1.25, slackMs: 1_000, racedMs: 10_000 };

/** The outcomes that the handler has got, and its newest pending call. */
function overtakingOf({ outcomes, loop }: CallState): Origin["overtook"] {
  const newest = [...outcomes.pending.values()].findLast(({ origin }) => !origin.isNested);
  const ms = Math.ceil(realTimers.now() - loop.startedAt);
  return newest && { call: newest.call.stored, after: loop.lastHanded, ms };
}

/** The name under which a timer's win is stored, like a call that has overtaken another. */
const TIMER_WIN = "\ntimer";

export function noteTimerWin(state: CallState): void {
  const { outcomes, loop } = state;
  const { unmade, indexes } = outcomes;
  const overtook = overtakingOf(state);
  loop.overtaking = overtook;
  if (overtook)
    outcomes.failures?.addOvertaker({ call: TIMER_WIN, after: overtook.after, overtook });
  for (const one of unmade)
    if (one.call === TIMER_WIN && indexes.has(one.overtook?.call ?? "")) unmade.delete(one);
}

/** Where in the handler's execution a call is made now. */
export function originOf(state: CallState, isNested: boolean): Origin {
  const { loop } = state;
  if (isNested) return { after: loop.lastHanded, isNested };
  const overtook = loop.overtaking ?? (loop.isReacting ? undefined : overtakingOf(state));
  loop.overtaking = undefined;
  return { after: loop.lastHanded, ...(overtook && { overtook }) };
}

/**
 * Whether a call must not end yet, because a timer or another promise outside any step led the
 * handler to a call before it did. In a replay the outcome comes at once, and would beat the timer.
 * A call that does not come in time was removed by a deploy, unless its timer is still running.
 */
export function isOvertaken(state: CallState, item: PendingCall): boolean | Error {
  const { outcomes, loop, watcher } = state;
  if (loop.interrupted || state.phase !== "running") return false;
  for (const stored of outcomes.unmade) {
    const { overtook } = stored;
    const rival = overtook && outcomes.indexes.get(overtook.call);
    if (!overtook || rival === undefined || item.index > rival) continue;
    if ((item.position?.order ?? Infinity) <= overtook.after) continue;
    if (!mayAwaitTimer(watcher.graph)) continue;
    const isRaced = plainAwaitsIn(watcher.graph).some((one) => one.isRaced);
    const limitMs = overtook.ms * TIMER.factor + (isRaced ? TIMER.racedMs : TIMER.slackMs);
    if (realTimers.now() - item.madeAt < limitMs) return true;
    if (isRaced) return raceError(item);
    outcomes.unmade.delete(stored);
  }
  return false;
}

const mayAwaitTimer = ({ hasHooks, isComplete, pending }: Graph): boolean =>
  !hasHooks || !isComplete || [...pending.keys()].some(({ kind }) => kind === "plain");

function raceError({ call }: PendingCall): Error {
  const what = `${quote(call.name)} lost against a promise outside any step in an earlier run`;
  const fix = 'race it against a delayed step, as in step("timeout", () => {}, { delaySeconds })';
  return new PermanentError(`${what}, and would now win: ${fix}`);
}

/**
 * The error for a handler that has left its stored path after it asked a stored error for something
 * that the copy may lack. Without that, another path is the work of a deploy.
 */
export function detourOf({ outcomes, loop }: CallState): Error | undefined {
  const suspect = outcomes.failures?.suspect();
  const isSkipped = ({ after }: StoredCall): boolean =>
    after >= (suspect?.order ?? Infinity) && after <= loop.lastHanded;
  return suspect && [...outcomes.unmade].some(isSkipped) ? suspect.error : undefined;
}
