// Makes a handler behave as if it had stayed in memory, by deciding when its calls end. It hands
// over one outcome at a time: first the stored ones in their order, then new ones by the times of
// their conditions. When only conditions are left, it suspends the handler. See
// docs/internals/waits.md.

import { performance } from "node:perf_hooks";
import { clearTimeout, setTimeout } from "node:timers";
import { setImmediate } from "node:timers/promises";
import { type Instant, quote } from "@mesh/input";
import { inNeutralContext } from "../model/neutral-context.ts";
import { NO_TIMEOUT } from "../model/waits.ts";
import { SNOOZE } from "./attempt.ts";
import type { Race } from "./awaits.ts";
import type { Call, Condition, Met, Ready, Unmet } from "./call.ts";
import { end, type Run, racesOf, type Slot, slotsOf, useOf, workingOf } from "./call-state.ts";
import type { Journal, Place } from "./journal.ts";
import { currentTime } from "./outage.ts";
import { hasLostRace, storeWinner } from "./released-races.ts";

/** How long a plain await can keep the slot of a Job that would otherwise be suspended. */
const PLAIN_MS = { none: 0, raced: 1_000, awaited: 10_000 };
/** A step that hangs must not keep a handler that has given up on it from going on. */
export const MAX_ABANDONED_MS = 600_000;
/** How often conditions are checked while another branch works. */
const POLL_MS = 500;

/** Call this after each change of a slot. */
export function changed(run: Run): void {
  run.changes += 1;
  run.changedAt = performance.now();
  run.wake?.();
  if (run.isPumping) return;
  run.isPumping = true;
  void inNeutralContext(() => pump(run));
}

async function pump(run: Run): Promise<void> {
  for (;;) {
    // The handler first runs as far as the last outcome takes it.
    await setImmediate();
    const { changes } = run;
    const mustPoll = await advance(run);
    if (run.changes !== changes) continue;
    if (!mustPoll || run.phase === "closed") break;
    // The end of a plain await is not reported.
    const delayMs = Math.min(1 + (performance.now() - run.changedAt) / 8, POLL_MS / 2);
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
async function advance(run: Run): Promise<boolean> {
  if (slotsOf(run, "opening").length > 0) return false;
  const next = nextOutcome(run);
  if (next !== undefined) {
    if (next.outcome === undefined) return false;
    if (mustAwaitPlain(run, next) && isInPlainAwait(run, PLAIN_MS.awaited)) return true;
    handOver(run, next);
    return true;
  }
  if (run.phase === "closed") return false;
  if (run.phase === "closing" || run.suspendedFor) {
    if (workingOf(run).length > 0) return false;
    await keepWaits(run);
    run.onIdle?.();
    return false;
  }
  if (run.phase === "running" && slotsOf(run, "waiting").length === 0) return false;
  if (!run.handle.awaits?.isComplete()) {
    // The next run is watched from its first line.
    await keepWaits(run);
    suspend(run, [{ until: run.handle.runtime.store.now() }]);
    return false;
  }
  if (!run.hasCaughtUp && workingOf(run).length === 0 && isInPlainAwait(run)) return true;
  run.hasCaughtUp = true;
  const { changes } = run;
  await startEarliest(run);
  if (run.changes === changes) await keepWaits(run);
  if (run.changes === changes) suspendIfIdle(run);
  return true;
}

function nextOutcome(run: Run): Slot | undefined {
  const ending = slotsOf(run, "ending");
  const orderOf = (slot: Slot): number => {
    const { call, isReplayed, place } = slot;
    const hasLost = (race: Race<Call>): boolean => hasLostRace(run.journal as Journal, race, call);
    const isLast = isReplayed && call.kind === "children" && racesOf(run, slot).some(hasLost);
    return isLast ? Number.MAX_SAFE_INTEGER : (place as Place).order;
  };
  return ending.toSorted((a, b) => orderOf(a) - orderOf(b))[0];
}

/** A plain await may lead to an earlier outcome, or have ended before this one the first time. */
function mustAwaitPlain(run: Run, { isReplayed, place }: Slot): boolean {
  if (!isReplayed || run.phase !== "running" || run.suspendedFor) return false;
  return place?.isIdle === true || (place as Place).order > run.handedOrder + 1;
}

function handOver(run: Run, slot: Slot): void {
  const { call, outcome, place, isReplayed = false } = slot;
  run.slots.delete(call);
  Object.assign(run, { handedOrder: place?.order, isReplaying: isReplayed });
  if (isReplayed) run.hasCaughtUp = false;
  if (outcome && "value" in outcome) slot.resolve(outcome.value);
  else {
    // A failed step stored nothing, so the handler may try it again.
    run.made.delete(call.stored);
    slot.reject(outcome?.error);
  }
  changed(run);
}

/** The waits that the handler may still want. Once it has returned, no message is among them. */
function wanted(run: Run): readonly Slot[] {
  return slotsOf(run).filter((slot) => {
    const use = useOf(run, slot);
    if (use === "dropped" || run.phase !== "returned") return use !== "dropped";
    const isOfLostBranch = use === "awaited" && run.handle.awaits?.hasLostBranch();
    return slot.call.kind !== "message" && !isOfLostBranch;
  });
}

/** After its time, a plain await is reported and no longer counts. */
function isInPlainAwait(run: Run, limitMs?: number): boolean {
  const { awaits } = run.handle;
  const plain = awaits?.plainAwait() ?? "none";
  if (plain === "none" || run.phase !== "running" || run.handle.signal().aborted) return false;
  if (performance.now() - run.changedAt < (limitMs ?? PLAIN_MS[plain])) return true;
  awaits?.ignorePlainAwaits();
  const what = `a promise outside any step was still pending after ${PLAIN_MS[plain] / 1000} s`;
  const fix = "put that work in a step, and use delaySeconds or timeoutSeconds instead of a timer";
  run.warn("awaitOutsideStep", `${what}, and cannot go on while the Job waits: ${fix}`);
  return false;
}

/** Checks the conditions, and starts the call whose condition was met first. */
async function startEarliest(run: Run): Promise<void> {
  const { handle, changes, lastPoll } = run;
  const waiting = wanted(run).filter(({ state }) => state === "waiting");
  const isDue = ({ unmet }: Slot): boolean => (unmet?.until ?? 0) <= handle.runtime.store.now();
  const isFresh =
    lastPoll?.changes === changes &&
    lastPoll.count === waiting.length &&
    performance.now() - lastPoll.at < POLL_MS;
  if (isFresh && !waiting.some(isDue)) return;
  const poll = { now: await currentTime(handle).catch(() => handle.runtime.store.now()) };
  const met: (Met & { readonly slot: Slot })[] = [];
  for (const slot of waiting) {
    const found = await (slot.condition as Condition)
      .check(poll)
      .catch((error: unknown) => refuse(run, slot, error));
    if (found === undefined) return;
    slot.unmet = "run" in found ? { until: poll.now + POLL_MS } : found;
    if ("run" in found) met.push({ ...found, slot });
  }
  if (run.changes !== changes) return;
  const working = workingOf(run);
  // What was due later than a late call must not overtake the steps that follow that call.
  const horizon = working.length > 0 ? poll.now - run.lagMs : Infinity;
  // A delayed step has won its race by starting.
  const won = new Set(working.flatMap((slot) => (slot.condition ? racesOf(run, slot) : [])));
  const [first] = met
    .filter(({ at }) => Math.min(at, poll.now) <= horizon)
    .filter(({ slot }) => useOf(run, slot) !== "dropped")
    .filter(({ slot }) => won.size === 0 || !racesOf(run, slot).some((race) => won.has(race)))
    .sort((a, b) => a.at - b.at || a.rank - b.rank);
  run.lastPoll = { changes, count: waiting.length, at: performance.now() };
  if (first) startMet(run, first.slot, first, poll.now);
}

function startMet(run: Run, slot: Slot, met: Met, now: Instant): void {
  const { call, condition } = slot;
  run.lagMs = Math.max(0, now - Math.max(met.at, (condition as Condition).since));
  const races = racesOf(run, slot);
  if (
    call.kind === "step" &&
    useOf(run, slot) === "awaited" &&
    run.handle.awaits?.hasLostBranch()
  ) {
    const what = `the step ${quote(call.name)} starts while a branch that has lost a race goes on`;
    const fix = "to have a delayed step dropped, pass its own promise to Promise.race or all";
    run.warn("raceOfBranches", `${what}, because JavaScript cancels no function: ${fix}`);
  }
  start(slot, {
    async run(turn) {
      for (const race of races) await storeWinner(run.journal as Journal, race, call);
      return met.run(turn);
    },
  });
  // Its outcome is certain, so no step that ends meanwhile can win its race.
  if (call.kind !== "step") end(run, slot);
  changed(run);
}

/** Lets each condition store what it must. */
async function keepWaits(run: Run): Promise<void> {
  const ends = new Map<Race<Call>, Instant>();
  const endOf = (race: Race<Call>): Instant => {
    const times = () => race.calls.map((call) => run.slots.get(call)?.condition?.until);
    const at = ends.get(race) ?? Math.min(...times().map((time) => time ?? NO_TIMEOUT));
    ends.set(race, at);
    return at;
  };
  for (const slot of slotsOf(run, "waiting")) {
    const { keep, until = NO_TIMEOUT } = slot.condition as Condition;
    const races = racesOf(run, slot).filter(({ kind }) => kind === "race");
    const endsAt = useOf(run, slot) === "dropped" ? 0 : Math.min(until, ...races.map(endOf));
    await keep?.(endsAt, run.isReplaying || run.handedOrder === 0).catch((error: unknown) =>
      refuse(run, slot, error),
    );
  }
}

function suspendIfIdle(run: Run): void {
  const isAbandoned = (slot: Slot): boolean =>
    useOf(run, slot) === "dropped" && performance.now() - run.changedAt > MAX_ABANDONED_MS;
  const all = wanted(run);
  // The outcome of a message that nothing awaits depends on when it is sent, not when it is read.
  const waits = all.filter(
    (slot) =>
      slot.state === "waiting" && (slot.call.kind !== "message" || useOf(run, slot) !== "unused"),
  );
  if (run.phase === "returned" && !all.some(({ call }) => call.mayWait)) run.onIdle?.();
  if (waits.length === 0 || waits.some(({ unmet }) => unmet === undefined)) return;
  if (run.phase === "running" && waits.every((slot) => useOf(run, slot) === "unused")) return;
  if (!workingOf(run).every(isAbandoned) || isInPlainAwait(run)) return;
  if (run.handle.awaits?.hasPlainWinner()) {
    const what = "code outside any step has decided a race, which may end differently after a wait";
    run.warn("raceOfBranches", `${what}: race only steps, children and receive`);
  }
  suspend(
    run,
    waits.map(({ unmet }) => unmet as Unmet),
  );
}

function suspend(run: Run, unmet: readonly Unmet[]): void {
  run.suspendedFor = unmet;
  interruptAll(run);
}

/** Throws the snooze from each wait, so that `finally` blocks release what they hold. */
export function interruptAll(run: Run): void {
  const { awaits } = run.handle;
  run.isInterrupted = true;
  awaits?.markHandled();
  for (const slot of slotsOf(run, "running"))
    slot.isInterrupted = awaits?.isBlocked(slot.call) ?? false;
  for (const slot of slotsOf(run, "waiting")) interrupt(slot);
  changed(run);
}

function start(slot: Slot, ready: Ready): void {
  slot.state = "running";
  slot.start?.(ready);
}

/** Ends a wait by throwing the suspension. */
export const interrupt = (slot: Slot): void => start(slot, { run: () => Promise.reject(SNOOZE) });

/** Ends a wait with an error of its condition. */
function refuse(run: Run, slot: Slot, error: unknown): undefined {
  start(slot, { run: () => Promise.reject(error) });
  changed(run);
}
