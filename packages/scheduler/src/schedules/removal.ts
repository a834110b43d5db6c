// A removed schedule starts nothing more: its runs that wait for an attempt are cancelled, and
// those that have started continue. `cancelsRunsAt` says from when.

import { type Instant, quote } from "@mesh/input";
import { isStateError } from "@mesh/jobs";
import { awaitsAttempt } from "@mesh/jobs/internal";
import { RECHECK_MS, takeTurns } from "../jobs/blocked-runs.ts";
import { loadUnreserved, sendEvents } from "../jobs/transitions.ts";
import { type SchedulerEvent, scheduleEvent } from "../model/events.ts";
import { readJob } from "../model/job-state.ts";
import { isActive, isBlocked, isFinished } from "../model/phase.ts";
import type {
  JobRecord,
  ScheduleChange,
  ScheduleFacts,
  ScheduleKey,
  ScheduleRecord,
} from "../model/records.ts";
import {
  cancelsRunsAt,
  REMOVED_SCHEDULE,
  runKeysOf,
  scheduleLabel,
  stateOf,
} from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import { loadableBatches, unlockedOf } from "../stores/batches.ts";

/** The most blocked runs that one statement cancels. */
const PAGE = 100;
/** After this many rounds that cancel nothing, the rest is left to the schedule's next wake. */
const MAX_IDLE_ROUNDS = 3;

/** The record of a schedule that is removed now. Once it is stored, call `cancelUnstartedRuns`. */
export function removalOf(
  { store, keep }: Runtime,
  { record, runs }: ScheduleFacts,
): ScheduleRecord {
  const now = store.now();
  const wakeAt = runs.every(isFinished) ? now + keep.ledgerMs : now;
  return { ...record, deletedAt: now, wakeAt, waitsForRun: false, notes: undefined };
}

/** The event for a removal. One by `sync` has the `owner`. */
export function removalEvent(
  record: ScheduleKey & Pick<ScheduleRecord, "owner">,
  at: Instant,
): SchedulerEvent {
  const { owner } = record;
  const cause = owner === undefined ? "" : `, because the list of ${quote(owner)} omits it`;
  const message = `${scheduleLabel(record)} was removed${cause}`;
  return scheduleEvent("schedule.removed", record, { at, message });
}

/** Cancels the unstarted runs of a stored schedule, if it is removed and their time has come. */
export async function cancelUnstartedRuns(runtime: Runtime, record: ScheduleRecord): Promise<void> {
  const { store } = runtime;
  if (store.now() < cancelsRunsAt(record, runtime)) return;
  for (const keys of await loadableBatches(store, runKeysOf(record), PAGE)) {
    await cancelAll(runtime, () => loadUnreserved(store, keys));
  }
  await cancelAll(runtime, () => store.blockedRuns([record], PAGE));
}

/** Whether the removal of its schedule cancels this run. An unreadable one is left alone. */
export function isUnstartedRun(run: JobRecord): boolean {
  try {
    return awaitsAttempt(readJob(run));
  } catch (error) {
    if (isStateError(error)) return false;
    throw error;
  }
}

/**
 * Until its unstarted runs are cancelled, a removed schedule still gives them their turns. It is
 * deleted when its ledger expires. The end of a run wakes it, and it then wakes its successor.
 */
export function decideRemoved(runtime: Runtime, facts: ScheduleFacts): ScheduleChange {
  const { hasSuccessor } = facts;
  // No `sync` can restore a schedule whose name is taken, so its waiting runs are cancelled now.
  const owner = hasSuccessor ? undefined : facts.record.owner;
  const record = { ...facts.record, owner, notes: undefined };
  return { ...windDown(runtime, { ...facts, record }), wakesSuccessor: hasSuccessor };
}

function windDown(runtime: Runtime, facts: ScheduleFacts): ScheduleChange {
  const { record, runs } = facts;
  const now = runtime.store.now();
  const cancelsAt = cancelsRunsAt(record, runtime);
  const waitsForRun = runs.some(isActive);
  const wakingAt = (wakeAt: Instant): ScheduleRecord => ({ ...record, wakeAt, waitsForRun });
  if (now < cancelsAt && runs.some(isBlocked)) {
    const turns = takeTurns(stateOf(record), facts, { now });
    const wakeAt = Math.min(turns.recheckAt, cancelsAt);
    return { record: { ...turns.record, wakeAt, waitsForRun: true }, writes: turns.writes };
  }
  if (now < cancelsAt && !runs.every(isFinished)) return { record: wakingAt(cancelsAt) };
  // `cancelUnstartedRuns` follows this decision, and the wake repeats it after a crash.
  if (runs.some(isUnstartedRun)) return { record: wakingAt(now + RECHECK_MS) };
  const expiresAt = (record.deletedAt ?? now) + runtime.keep.ledgerMs;
  return { record: { ...wakingAt(expiresAt), blockedBy: undefined }, isRemoved: expiresAt <= now };
}

/** Cancels the unstarted runs from `load` until none is left. One that starts is spared. */
async function cancelAll(
  runtime: Runtime,
  load: () => Promise<readonly JobRecord[]>,
): Promise<void> {
  const { store } = runtime;
  for (let idleRounds = 0; idleRounds < MAX_IDLE_ROUNDS;) {
    const waiting = await unlockedOf(store, (await load()).filter(isUnstartedRun));
    if (waiting.length === 0) return;
    const event = { type: "cancelRequested", at: store.now(), message: REMOVED_SCHEDULE } as const;
    const events = waiting.map((record) => ({ record, state: readJob(record), event }));
    const sent = await sendEvents(runtime, events, { skipsConflicts: true });
    if (sent.every((one) => one?.wasIgnored ?? true)) idleRounds += 1;
  }
}
