// Makes a handler behave as if it had stayed in memory, by deciding when its calls end. It hands
// over one outcome at a time: first the stored ones in their order, then new ones by the times of
// their conditions. When only conditions are left, it suspends the handler. See
// docs/internals/waits.md.

import { performance } from "node:perf_hooks";
import { clearTimeout, setTimeout } from "node:timers";
import { setImmediate } from "node:timers/promises";
import { type Instant, quote } from "@mesh/input";
import { inNeutralContext } from "../../model/neutral-context.ts";
import { NO_TIMEOUT } from "../../model/waits.ts";
import { SNOOZE } from "../attempt/attempt.ts";
import { currentTime } from "../attempt/outage.ts";
import type { Race } from "./awaits.ts";
import { type Call, type Condition, DROPPED, type Met, type Ready, type Unmet } from "./call.ts";
import {
  type CallState,
  end,
  type PendingCall,
  pendingOf,
  racesOf,
  useOf,
  workingOf,
} from "./call-state.ts";
import { isCurrentRound, type Journal, type Position } from "./journal.ts";
import { hasLostRace, storeWinner } from "./released-races.ts";

/** How long a plain await can keep the slot of a Job that would otherwise be suspended. */
const PLAIN_MS = { none: 0, raced: 1_000, awaited: 10_000 };
/** A step that hangs must not keep a handler that has given up on it from going on. */
export const MAX_ABANDONED_MS = 600_000;
/** How often conditions are checked while another branch works. */
const POLL_MS = 500;

/** Call this after each change of a pending call. */
export function changed(run: CallState): void {
  run.changes += 1;
  run.changedAt = performance.now();
  run.wake?.();
  if (run.isPumping) return;
  run.isPumping = true;
  void inNeutralContext(() => pump(run));
}

async function pump(run: CallState): Promise<void> {
  for (;;) {
    // The handler first runs as far as the last outcome takes it.
    await setImmediate();
    const { changes } = run;
    const mustPoll = await advance(run);
    if (run.changes !== changes) continue;
    if (pendingOf(run, "opening").length === 0) startDeferred(run);
    if (!mustPoll || run.phase === "closed") break;
    // The end of a plain await is not reported.
    const delayMs = Math.min(1 + quietMs(run) / 8, POLL_MS / 2);
    let timer: ReturnType<typeof setTimeout> | undefined;
    await new Promise<void>((resolve) => {
      run.wake = resolve;
      timer = setTimeout(resolve, delayMs);
    });
    clearTimeout(timer);
  }
  run.isPumping = false;
}

/** Does one thing. Returns whether something may change without a call of `changed`. */
async function advance(run: CallState): Promise<boolean> {
  if (pendingOf(run, "opening").length > 0) return false;
  const next = nextOutcome(run);
  if (next !== undefined) {
    if (next.outcome === undefined) return false;
    if (mustAwaitPlain(run, next) && isInPlainAwait(run, PLAIN_MS.awaited)) return true;
    startDeferred(run);
    handOver(run, next);
    return true;
  }
  if (run.phase === "closed") return false;
  if (run.phase === "closing" || run.suspendedFor) {
    if (workingOf(run).length > 0) return false;
    await persistWaits(run);
    run.onIdle?.();
    return run.phase === "running" && awaitHandlerEnd(run);
  }
  if (run.phase === "running" && pendingOf(run, "waiting").length === 0) return false;
  const { signal } = run;
  if (signal?.aborted && pendingOf(run, "waiting").length > 0) {
    for (const item of pendingOf(run, "waiting")) refuse(run, item, signal.reason);
    return false;
  }
  if (!run.handle.awaits?.isComplete()) {
    // The next run is watched from its first line. Here it is not known which steps await a call.
    if (workingOf(run).length > 0 && quietMs(run) < PLAIN_MS.awaited) return true;
    await persistWaits(run);
    suspend(run, [{ until: run.handle.runtime.store.now() }]);
    return false;
  }
  if (!run.hasCaughtUp && workingOf(run).length === 0 && isInPlainAwait(run)) return true;
  run.hasCaughtUp = true;
  const { changes } = run;
  await startEarliest(run);
  if (run.changes === changes) await persistWaits(run);
  if (run.changes === changes) suspendIfIdle(run);
  return true;
}

const quietMs = ({ changedAt }: CallState): number => performance.now() - changedAt;

/** Ends the attempt of a suspended handler that goes on, or awaits what can no longer happen. */
function awaitHandlerEnd(run: CallState): boolean {
  if (quietMs(run) < PLAIN_MS.awaited) return true;
  const what = `the handler had not ended ${PLAIN_MS.awaited / 1000} s after a wait had thrown`;
  run.warn("suspensionCaught", `${what}: rethrow an error with the code "snoozed"`);
  run.handle.endAsSnoozed?.();
  return false;
}

function nextOutcome(run: CallState): PendingCall | undefined {
  const ending = pendingOf(run, "ending");
  const orderOf = (item: PendingCall): number => {
    const { call, isReplayed, position } = item;
    const hasLost = (race: Race<Call>): boolean => hasLostRace(run.journal as Journal, race, call);
    const isLast = isReplayed && call.kind === "children" && racesOf(run, item).some(hasLost);
    return isLast ? Number.MAX_SAFE_INTEGER : (position as Position).order;
  };
  return ending.toSorted((a, b) => orderOf(a) - orderOf(b))[0];
}

/** Whether a plain await had ended before this outcome, when the handler first got it. */
function mustAwaitPlain(run: CallState, { isReplayed, position }: PendingCall): boolean {
  const timing = isReplayed && !run.isInterrupted ? position?.timing : undefined;
  // A retry may take another path, and must be able to beat a timer that has failed it before.
  if (timing === undefined || !isCurrentRound(run.handle, timing)) return false;
  return timing.isIdle || (timing.after > 0 && !run.handed.has(timing.after));
}

function handOver(run: CallState, item: PendingCall): void {
  const { call, outcome, position, isReplayed = false } = item;
  run.pending.delete(call);
  const { order } = position as Position;
  run.handed.add(order);
  run.isReplaying = isReplayed;
  if (isReplayed) run.hasCaughtUp = false;
  if (outcome && "value" in outcome) {
    if (!item.isNested) run.lastResult = order;
    item.resolve(outcome.value);
  } else {
    // The handler may try a failed step again.
    run.made.delete(call.stored);
    item.reject(outcome?.error);
  }
  changed(run);
}

/** The calls that the handler may still want. */
function wanted(run: CallState): readonly PendingCall[] {
  const calls = pendingOf(run).filter((item) => useOf(run, item) !== "dropped");
  if (run.phase !== "returned") return calls;
  // Delays and children that it has left behind hold the Job, unless they may be a loser's.
  return run.handle.awaits?.hasLostBranch()
    ? []
    : calls.filter(({ call }) => call.kind !== "message");
}

/** After its time, a plain await is reported and no longer counts. */
function isInPlainAwait(run: CallState, limitMs?: number): boolean {
  const { awaits } = run.handle;
  const plain = awaits?.plainAwait() ?? "none";
  if (plain === "none" || run.phase !== "running" || run.signal?.aborted) return false;
  const waitMs = limitMs ?? PLAIN_MS[plain];
  if (quietMs(run) < waitMs) return true;
  awaits?.ignorePlainAwaits();
  const what = `a promise outside any step was still pending after ${waitMs / 1000} s`;
  const fix = "put that work in a step, and use delaySeconds or timeoutSeconds instead of a timer";
  run.warn("awaitOutsideStep", `${what}, and cannot go on while the Job waits: ${fix}`);
  return false;
}

/** Checks the conditions, and starts the call whose condition was met first. */
async function startEarliest(run: CallState): Promise<void> {
  const { handle, changes, lastPoll } = run;
  const waiting = wanted(run).filter(({ state }) => state === "waiting");
  const isDue = ({ unmet }: PendingCall): boolean =>
    (unmet?.until ?? 0) <= handle.runtime.store.now();
  const isFresh =
    lastPoll?.changes === changes &&
    lastPoll.count === waiting.length &&
    performance.now() - lastPoll.at < POLL_MS;
  if (isFresh && !waiting.some(isDue)) return;
  const poll = { now: await currentTime(handle).catch(() => handle.runtime.store.now()) };
  const met: (Met & { readonly item: PendingCall })[] = [];
  for (const item of waiting) {
    const found = await (item.condition as Condition)
      .check(poll)
      .catch((error: unknown) => refuse(run, item, error));
    if (found === undefined) return;
    item.unmet = "run" in found ? { until: poll.now + POLL_MS } : found;
    if ("run" in found) met.push({ ...found, item });
  }
  if (run.changes !== changes) return;
  const working = workingOf(run);
  // What was due later than a late call must not overtake the steps that follow that call.
  const horizon = working.length > 0 ? poll.now - run.lagMs : Infinity;
  // A delayed step has won its race by starting.
  const won = new Set(working.flatMap((item) => (item.condition ? racesOf(run, item) : [])));
  const [first] = met
    .filter(({ at }) => Math.min(at, poll.now) <= horizon)
    .filter(({ item }) => useOf(run, item) !== "dropped")
    .filter(({ item }) => won.size === 0 || !racesOf(run, item).some((race) => won.has(race)))
    .sort((a, b) => a.at - b.at || a.rank - b.rank);
  run.lastPoll = { changes, count: waiting.length, at: performance.now() };
  if (first) startMet(run, first.item, first, poll.now);
}

function startMet(run: CallState, item: PendingCall, met: Met, now: Instant): void {
  const { call, condition } = item;
  run.lagMs = Math.max(0, now - Math.max(met.at, (condition as Condition).since));
  const races = racesOf(run, item);
  if (
    call.kind !== "children" &&
    useOf(run, item) === "awaited" &&
    run.handle.awaits?.hasLostBranch()
  ) {
    const what = `${quote(call.name)} may belong to a branch that has lost a race, and goes on`;
    const fix = "to have a call dropped, pass its own promise to Promise.race";
    run.warn("raceOfBranches", `${what}, because JavaScript cancels no function: ${fix}`);
  }
  start(item, {
    async run(control) {
      for (const race of races) await storeWinner(run.journal as Journal, race, call);
      return met.run(control);
    },
  });
  // Its outcome is certain, so no step that ends meanwhile can win its race.
  if (call.kind !== "step") end(run, item);
  startDeferred(run);
  changed(run);
}

function startDeferred({ deferred }: CallState): void {
  for (const resume of deferred.splice(0)) resume();
}

/** Lets each condition store what it must. */
async function persistWaits(run: CallState): Promise<void> {
  const ends = new Map<Race<Call>, Instant>();
  const endOf = (race: Race<Call>): Instant => {
    const times = () => race.calls.map((call) => run.pending.get(call)?.condition?.until);
    const at = ends.get(race) ?? Math.min(...times().map((time) => time ?? NO_TIMEOUT));
    ends.set(race, at);
    return at;
  };
  for (const item of pendingOf(run, "waiting")) {
    const { persist, until = NO_TIMEOUT } = item.condition as Condition;
    const races = racesOf(run, item).filter(({ kind }) => kind === "race");
    const endsAt = useOf(run, item) === "dropped" ? DROPPED : Math.min(until, ...races.map(endOf));
    await persist?.(endsAt, run.isReplaying || run.handed.size === 0).catch((error: unknown) =>
      refuse(run, item, error),
    );
  }
}

function suspendIfIdle(run: CallState): void {
  const isAbandoned = (item: PendingCall): boolean =>
    useOf(run, item) === "dropped" && quietMs(run) > MAX_ABANDONED_MS;
  const all = wanted(run);
  // The outcome of a message that nothing awaits depends on when it is sent, not when it is read.
  const waits = all.filter(
    (item) =>
      item.state === "waiting" && (item.call.kind !== "message" || useOf(run, item) !== "unused"),
  );
  if (run.phase === "returned" && !all.some(({ call }) => call.mayWait)) run.onIdle?.();
  if (waits.length === 0 || waits.some(({ unmet }) => unmet === undefined)) return;
  if (run.phase === "running" && waits.every((item) => useOf(run, item) === "unused")) return;
  if (!workingOf(run).every(isAbandoned) || isInPlainAwait(run)) return;
  suspend(
    run,
    waits.map(({ unmet }) => unmet as Unmet),
  );
}

function suspend(run: CallState, unmet: readonly Unmet[]): void {
  run.suspendedFor = unmet;
  interruptAll(run);
}

/** Throws the snooze from each wait, so that `finally` blocks release what they hold. */
export function interruptAll(run: CallState): void {
  const { awaits } = run.handle;
  run.isInterrupted = true;
  awaits?.markHandled();
  for (const item of pendingOf(run, "running"))
    item.isInterrupted = awaits?.isBlocked(item.call) ?? false;
  for (const item of pendingOf(run, "waiting")) interrupt(item);
  changed(run);
}

function start(item: PendingCall, ready: Ready): void {
  item.state = "running";
  item.start?.(ready);
}

/** Ends a wait by throwing the suspension. */
export const interrupt = (item: PendingCall): void =>
  start(item, { run: () => Promise.reject(SNOOZE) });

/** Ends a wait with an error of its condition. */
function refuse(run: CallState, item: PendingCall, error: unknown): undefined {
  start(item, { run: () => Promise.reject(error) });
  changed(run);
}
