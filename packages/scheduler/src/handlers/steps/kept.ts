// Keeps the handler of a waiting Job, so that the Job's next execution in this process continues it
// instead of replaying its journal. A kept handler is one that a replay would leave in the same
// state: it awaits nothing but waits. See docs/internals/waits.md.

import { roundOf } from "@mesh/jobs/internal";
import { holdInstanceTests } from "../../errors/instance-tests.ts";
import type { StoredOperation } from "../../model/journal-entries.ts";
import { realTimers } from "../../model/real-timers.ts";
import { type Execution, stateOf } from "../execution/execution.ts";
import { hasPlain, useOf } from "./awaits.ts";
import type { Failures } from "./failures.ts";
import { cacheJob, type KeptHandler } from "./job-cache.ts";
import type { Journal } from "./journal.ts";
import { NOT_WATCHED, newLoop } from "./loop.ts";
import { launch, noteStored } from "./perform.ts";
import type { Node } from "./promise-graph.ts";
import { type PendingOperation, pendingOf, removePending, type StepsState } from "./state.ts";
import type { StoredJournal } from "./stored-journal.ts";

/** Tests change these. */
export const keeping = {
  /** A handler with fewer calls is replayed, which costs less than a round trip. */
  minCalls: 20,
  /** An older invocation is replayed, which renews what it has fetched outside steps. */
  maxAgeMs: 600_000,
};

/** The estimated size in memory of a call that a handler has made, without its result. */
const CALL_BYTES = 1_500;

interface Kept {
  readonly state: StepsState;
  readonly waits: readonly PendingOperation[];
  readonly needsInstanceTests: boolean;
}

/** Caches the journal of a Job that will run again, with its handler if that can be kept. */
export function keepJob(state: StepsState, needsInstanceTests: boolean): void {
  const { execution, outcomes } = state;
  const stored = outcomes.journal?.stored();
  if (stored)
    cacheJob(
      execution,
      stored,
      mayKeep(state) ? keep(state, stored, needsInstanceTests) : undefined,
    );
}

function keep(state: StepsState, stored: StoredJournal, needsInstanceTests: boolean): KeptHandler {
  const waits = pendingOf(state);
  for (const item of waits) {
    removePending(state, item);
    // They hold this execution, which a wait that is never opened again would keep in memory.
    Object.assign(item, { condition: undefined, start: undefined });
  }
  state.watcher.pause();
  state.execution.watcher = undefined;
  return {
    // The handler has its own copy of each result.
    bytes: stored.bytes + state.outcomes.count * CALL_BYTES,
    prepare: (next) => prepare({ state, waits, needsInstanceTests }, next),
  };
}

function mayKeep(state: StepsState): boolean {
  const { execution, loop, outcomes, watcher } = state;
  const isAtWait = loop.suspendedFor?.every(({ reason }) => reason !== NOT_WATCHED) === true;
  if (!isAtWait || outcomes.late || outcomes.count < keeping.minCalls || !mayContinue(execution))
    return false;
  // Without hooks, nothing would tell that a promise outside any step has moved the handler on.
  if (!watcher.graph.staysComplete || hasPlain(watcher.graph)) return false;
  // Another worker may finish the step around a nested call, and then no replay makes that call.
  return pendingOf(state).every(
    (item) => item.state === "waiting" && !item.origin.isNested && !item.region?.hasCalls,
  );
}

const mayContinue = ({ mustReplay, abortReason, completing }: Execution): boolean =>
  !mustReplay && (abortReason ?? completing) === undefined;

async function prepare(kept: Kept, next: Execution): Promise<(() => void) | undefined> {
  const { execution: previous, outcomes } = kept.state;
  const [journal, failures] = [outcomes.journal as Journal, outcomes.failures as Failures];
  const isOld = realTimers.now() - kept.state.invokedAt > keeping.maxAgeMs;
  if (isOld || !hasSameContext(previous, next)) return undefined;
  // The replay meets the same error, and handles it.
  const read = await journal.refresh(next).catch(() => undefined);
  const ofFailures = read?.isWhole === false ? failures.readNew() : undefined;
  if (read && ofFailures && mayContinue(previous) && mayContinue(next))
    return () => resume(kept, next, [...read.added, ...ofFailures]);
  if (read) cacheJob(next, journal.stored());
  return undefined;
}

/** Whether all that the handler has taken from its context is still true. */
function hasSameContext(previous: Execution, next: Execution): boolean {
  const [before, now] = [roundOf(stateOf(previous)), roundOf(stateOf(next))];
  const isSameRound = before.restartCount === now.restartCount && before.snoozes === now.snoozes;
  return isSameRound && previous.record.spec === next.record.spec;
}

/** Moves the handler to the next execution, in which its waits are opened as in a replay. */
function resume(kept: Kept, execution: Execution, added: readonly StoredOperation[]): void {
  const { state, waits, needsInstanceTests } = kept;
  const { execution: previous, loop, outcomes, watcher } = state;
  const { controller, steps, first = previous } = previous;
  Object.assign(execution, { controller, steps, watcher, first });
  first.latest = execution;
  const { lastHanded, last } = loop;
  const lastReplayed = last?.position?.order ?? 0;
  const cleared = { suspendedFor: undefined, halt: undefined, lastPoll: undefined };
  Object.assign(loop, newLoop(execution.record), cleared, { lastHanded, lastReplayed });
  const shared = { childWaits: undefined, receiver: undefined, emitter: undefined };
  Object.assign(state, { execution, phase: "running" }, shared);
  if (last) last.isReplayed = true;
  noteStored(state, added);
  if (needsInstanceTests) holdInstanceTests(execution);
  outcomes.rejections.listen();
  watcher.resume();
  for (const item of waits) {
    if (useOf(item.node) === "dropped") park(state, item);
    else launch(state, item);
  }
}

/**
 * Leaves a wait that has lost a race out of every later execution, until the handler awaits it, or
 * a promise that depends on it, again. A loop can leave one such wait behind in each turn.
 */
function park(state: StepsState, item: PendingOperation): void {
  item.isParked = true;
  const onUse = (): void => {
    if (state.phase === "closed") state.execution.mustReplay = true;
    else if (item.isParked) launch(state, Object.assign(item, { isParked: false }));
  };
  for (const node of dependentsOf(item.node)) {
    node.onUse ??= [];
    node.onUse.push(onUse);
  }
}

/** The pending promises that wait for this one, or whose functions have made one that does. */
function dependentsOf(start: Node): ReadonlySet<Node> {
  const found = new Set([start]);
  for (const { users, into, owner } of found)
    for (const next of [...users, into, owner]) if (next && !next.isSettled) found.add(next);
  return found;
}
