// Keeps a replay on the path of the earlier execution, where code outside any step could lead it
// elsewhere: a timer that won a race, or a stored error that lacks something.

import { quote } from "@mesh/input";
import type { Origin, StoredOperation } from "../../model/journal-entries.ts";
import { realTimers } from "../../model/real-timers.ts";
import { storedName } from "../../model/stored-names.ts";
import { fatal } from "../execution/errors.ts";
import { operationsIn, plainAwaitsIn, plainIn, racesOf } from "./awaits.ts";
import type { Journal } from "./journal.ts";
import type { Operation } from "./operation.ts";
import type { Graph, Node } from "./promise-graph.ts";
import { type PendingOperation, pendingOf, type StepsState } from "./state.ts";
import { removeUnissued, someUnissued } from "./unissued.ts";

/** How long a replay waits for a timer: `factor` times as long as at first, plus a margin. */
const TIMER = { factor: 1.25, slackMs: 1_000, racedMs: 10_000 };

/**
 * The `overtook` of an operation that is issued now. Undefined if no operation outside a step is
 * pending.
 */
function overtakingOf({ outcomes, loop }: StepsState): Origin["overtook"] {
  const newest = [...outcomes.pending.values()].findLast(({ origin }) => !origin.isNested);
  const ms = Math.ceil(realTimers.now() - loop.startedAt);
  return newest && { call: newest.operation.stored, after: loop.lastHanded, ms };
}

/** The name under which a timer's win is stored, like an operation that has overtaken another. */
const TIMER_WIN = "\ntimer";

/**
 * Stores that a timer wins this race. Returns an error if a stored operation has beaten it in an
 * earlier execution, as when the timer counts from a fixed time, or the journal loads slowly.
 */
export async function noteTimerWin(state: StepsState, race: Node): Promise<Error | undefined> {
  const { outcomes, loop } = state;
  const { unissued, indexes } = outcomes;
  const overtook = overtakingOf(state);
  const losers = pendingOf(state).filter(({ node }) => racesOf(node, true).includes(race));
  loop.overtaking = overtook;
  const journal = await outcomes.loading?.catch(() => undefined);
  const earlier = [...unissued.overtakers].filter((one) => indexes.has(one.overtook?.call ?? ""));
  removeUnissued(unissued, TIMER_WIN, (one) => earlier.includes(one));
  const winner = losers.find(({ operation }) => {
    const entry = operation.kind === "children" ? undefined : journal?.get(operation.stored);
    if (entry?.origin === undefined || entry.position.order > outcomes.storedOrder) return false;
    return !entry.position.timing?.isIdle;
  });
  if (winner && earlier.length === 0) return raceError(winner, "won", "lose");
  if (overtook)
    outcomes.failures?.addOvertaker({ call: TIMER_WIN, after: overtook.after, overtook });
  return undefined;
}

/**
 * Whether an earlier execution has run all the code that follows this outcome, as far as its next
 * outcome or a wait. A later outcome does not prove that, as its step may have run in parallel.
 */
export function hasGoneOnAfter({ outcomes, loop }: StepsState, order: number): boolean {
  return order < outcomes.storedAfter || (order <= loop.reportedUpTo && !loop.wasUnwatched);
}

/** Where in the handler's execution an operation is issued now. */
export function originOf(state: StepsState, isNested: boolean): Origin {
  const { loop } = state;
  if (isNested) return { after: loop.lastHanded, isNested };
  const overtook = loop.overtaking ?? (loop.isReacting ? undefined : overtakingOf(state));
  loop.overtaking = undefined;
  return { after: loop.lastHanded, ...(overtook && { overtook }) };
}

/**
 * Whether to hold back the outcome of `item`, because a timer or another promise outside any step
 * once led the handler to another operation first. A replayed outcome is immediate, and would beat
 * that timer. If the other operation is not issued in time, it counts as removed by a deploy,
 * unless a raced timer is still pending: then the result is the error that fails the Job.
 */
export function isOvertaken(state: StepsState, item: PendingOperation): boolean | Error {
  const { outcomes, loop, watcher } = state;
  if (loop.halt || state.phase !== "running") return false;
  for (const stored of outcomes.unissued.overtakers) {
    const { overtook } = stored;
    const rival = overtook && outcomes.indexes.get(overtook.call);
    if (!overtook || rival === undefined || item.index > rival) continue;
    if ((item.position?.order ?? Infinity) <= overtook.after) continue;
    if (!mayAwaitTimer(watcher.graph)) continue;
    const isRaced = plainAwaitsIn(watcher.graph).some((one) => one.isRaced);
    const limitMs = overtook.ms * TIMER.factor + (isRaced ? TIMER.racedMs : TIMER.slackMs);
    if (realTimers.now() - item.issuedAt < limitMs) return true;
    if (isRaced) return raceError(item, "lost", "win");
    removeUnissued(outcomes.unissued, stored.call, (one) => one === stored);
  }
  return false;
}

const mayAwaitTimer = (graph: Graph): boolean =>
  !graph.hasHooks || !graph.isComplete || plainIn(graph).length > 0;

function raceError({ operation }: PendingOperation, before: string, now: string): Error {
  const what = `${quote(operation.name)} has ${before} a race against a promise outside any step`;
  const fix = "give the step timeoutSeconds, or race it against a delayed step";
  // The error is not permanent, because the cause may be a slow moment.
  return fatal(new Error(`${what}, and would now ${now} it: ${fix}`));
}

/**
 * The error for a handler that has left its stored path after it asked a stored error for something
 * that the copy may lack. Without that, another path is attributed to a deploy.
 */
export function detourOf({ outcomes, loop }: StepsState): Error | undefined {
  const suspect = outcomes.failures?.suspect();
  // An unwatched execution can take any plain promise for a timer, so such a win proves no path.
  const isSkipped = ({ call, after }: StoredOperation): boolean =>
    call !== TIMER_WIN && after >= (suspect?.order ?? Infinity) && after <= loop.lastHanded;
  return suspect && someUnissued(outcomes.unissued, isSkipped) ? suspect.error : undefined;
}

/**
 * Whether a stored entry names another operation as the winner of the race. A journal of the format
 * c91b7496 has such an entry for each `Promise.race` of waits, instead of the order of outcomes.
 */
export function hasLostRace(journal: Journal, race: Node, operation: Operation): boolean {
  const waits = race.kind === "race" ? operationsIn(race).filter((one) => one.kind !== "step") : [];
  if (waits.length < 2 || !waits.includes(operation)) return false;
  const name = storedName("race", ...waits.map(({ name, key = "" }) => `${name}\n${key}`));
  const index = waits.indexOf(operation);
  return (journal.get(name)?.value ?? index) !== index;
}
