import type { ActiveRun, Decision, Outcome, ScheduleState } from "@mesh/concurrency";
import { baseOf, catchUpRuns, decideSchedule, stopRequest } from "@mesh/concurrency";
import { continuesBacklog, nextPace, policyNow } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { activeRun, createJob } from "@mesh/jobs";
import { backoffLimitOf, startLimitOf } from "@mesh/jobs/internal";
import {
  activeRepairOf,
  hasMoreBlocked,
  isCatchUp,
  type TurnChange,
  takeTurns,
} from "../jobs/blocked-runs.ts";
import { mayNeedUndo, withFollowUp } from "../jobs/follow-up.ts";
import { endOf } from "../jobs/transitions.ts";
import type { RecordedOutcome, SchedulerEvent } from "../model/events.ts";
import { jobEvents, outcomesOf } from "../model/events.ts";
import type { WorkState } from "../model/job-state.ts";
import { factsOf, historyOf, newRecord, readJob } from "../model/job-state.ts";
import { lossOf } from "../model/losses.ts";
import {
  isActive,
  isBlocked,
  isFinished,
  isIdle,
  isQueued,
  isRequestedRun,
} from "../model/phase.ts";
import type {
  JobRecord,
  JobWrite,
  LedgerRecord,
  ScheduleChange,
  ScheduleFacts,
  ScheduleRecord,
} from "../model/records.ts";
import {
  type JobTemplate,
  recoveredState,
  scheduleNotesOf,
  withScheduleNotes,
} from "../model/schedule.ts";
import type { WorkSpec } from "../model/spec.ts";
import { advanceJob } from "../model/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import { isRecovering } from "../runtime/loop.ts";

/** A decision with everything that it changes, not yet stored. */
export function decideFacts(
  runtime: Runtime,
  facts: ScheduleFacts,
  now: Instant,
): {
  readonly decision: Decision;
  readonly change: ScheduleChange;
  /** What became of runs that were lost, or are to stop. */
  readonly events: readonly SchedulerEvent[];
  readonly aheadUntil?: Instant;
  /** The change only stops runs, and the decision is made again at once. */
  readonly isPostponed?: true;
} {
  const { record, runs } = facts;
  const { updates, active } = readRuns(runtime, facts, now);
  const late = runs.filter((run) => !isFinished(run) && isCatchUp(run));
  const since = late[0]?.createdAt;
  const { decision, aheadUntil, ...repair } = decideNow(runtime, facts, { now, active, since });
  const { schedule } = decision;
  const stops = new Set(decision.stopRunIds);
  const runsNow = updates.map((run) => {
    if (!stops.has(run.before.id)) return run;
    // A deletion would take the run's steps with it.
    const type = mayNeedUndo(runtime, run.before) ? "cancelRequested" : stopRequest(decision);
    return advance(runtime, run, { type, at: now });
  });
  const events = runsNow.flatMap((run) => run.events);
  const stopped = runsNow.flatMap(({ write }) => (write ? withFollowUp(runtime, write) : []));
  // The decision would also stop the blocked runs that are not loaded, so stop all of those first.
  if (hasMoreBlocked(facts) && runs.some((run) => isBlocked(run) && stops.has(run.id))) {
    const change = { record: { ...record, wakeAt: now }, writes: stopped };
    return { decision, events, change, isPostponed: true };
  }
  const inLine = late.find((run) => !isIdle(run, now));
  const catchUps = new Set(catchUpRuns(decision, { since: inLine?.createdAt }));
  const added = decision.outcomes
    .filter((outcome) => outcome.outcome === "create")
    .map((outcome) => ({ ...outcome, ...repair, isCatchUp: catchUps.has(outcome.runName) }))
    .map((run) => runRecord(runtime, record, run, schedule, now));
  // `Supersede` creates its run in the next decision, so no requested run may take the turn now.
  const turnHolder = decision.wake.kind === "runEnd" ? decision.stopRunIds[0] : undefined;
  const turns = takeTurns(schedule, facts, { now, added, stopped, turnHolder });
  const ledger = outcomesOf(decision).flatMap((outcome) => ledgerRow(record, outcome, now));
  const hasEffect = ledger.length > 0 || stops.size > 0;
  const [started] = turns.started;
  const pace = nextPace(scheduleNotesOf(record).pace ?? {}, decision, {
    ...repair,
    started: started && { occurrenceAt: occurrenceOf(started) },
    oldestAt: occurrenceOf(runs.find(isBlocked) ?? added[0]),
    addsCatchUps: catchUps.size > 0,
    queue: queueOf(runs),
    hadBlockedRuns: record.blockedBy !== undefined,
    hasBlockedRuns: turns.record.blockedBy !== undefined,
    zones: runtime.zones,
  });
  // An unclaimed run ends with the request to stop, so no later end would wake the schedule.
  const hasEnded = stopped.some(({ endsRun }) => endsRun);
  const isAhead = decision.evidence.decided && true;
  return {
    decision,
    events,
    change: {
      record: withScheduleNotes(nextRecord(turns, decision, hasEnded), { pace, isAhead }),
      ledger,
      evidence: hasEffect ? { at: now, text: JSON.stringify(decision.evidence) } : undefined,
      jobs: turns.jobs,
      writes: [...stopped, ...turns.writes],
    },
    ...(aheadUntil === undefined ? {} : { aheadUntil }),
  };
}

/** The occurrence of a run without a turn, unless somebody has requested the run. */
const occurrenceOf = (run: JobRecord | undefined): Instant | undefined =>
  run && !isRequestedRun(run) ? factsOf(run).scheduledAt : undefined;

/** The `queue` of `nextPace`. It leaves out the runs that have waited or failed. */
function queueOf(runs: readonly JobRecord[]): { readonly lagMs?: number | undefined } | undefined {
  const onTime = runs.filter((run) => !isRequestedRun(run) && !isCatchUp(run));
  if (!onTime.some(isQueued)) return undefined;
  const { claimedAt, createdAt = 0 } = onTime.findLast((run) => run.claimedAt !== undefined) ?? {};
  return { lagMs: claimedAt && claimedAt - createdAt };
}

/**
 * Calls `decideSchedule` with the policy that applies now. The schedule in the decision keeps its
 * own. `since` is that of `continuesBacklog`.
 */
function decideNow(
  { zones }: Runtime,
  facts: ScheduleFacts,
  given: {
    readonly now: Instant;
    readonly active: readonly ActiveRun[];
    readonly since?: Instant | undefined;
  },
): Repair & { readonly decision: Decision; readonly aheadUntil: Instant | undefined } {
  const { record, runs, ahead, namesInUse } = facts;
  const { now, active, since } = given;
  const { schedule, decided, aheadUntil } = recoveredState(record, ahead, now);
  const { spec } = schedule;
  const { pace = {} } = scheduleNotesOf(record);
  const repairId = activeRepairOf(facts);
  const hasActiveRun = active.length > 0;
  const { policy, delayedBy } = policyNow(spec, pace, { now, repairId, hasActiveRun });
  const isOwn = policy === spec.concurrencyPolicy;
  const state = isOwn ? schedule : { ...schedule, spec: { ...spec, concurrencyPolicy: policy } };
  const options = { now, zones, decided, namesInUse };
  // Under `Skip`, only the run that has the turn holds an occurrence, or is named for its skip.
  const withTurn = active.filter(({ id }) => !runs.some((run) => run.id === id && isBlocked(run)));
  const isByTurn = delayedBy !== undefined || (policy === "Skip" && withTurn.length > 0);
  const named = isByTurn ? withTurn : active;
  let made = decideSchedule(state, named, options);
  if (continuesBacklog(made, since)) made = decideSchedule(state, [], options);
  const decision = isOwn ? made : { ...made, schedule: { ...made.schedule, spec } };
  return { decision, aheadUntil, repairId, delayedBy };
}

/** The active backfill, rerun or retry, and the one that has delayed the occurrences of `Skip`. */
interface Repair {
  readonly repairId: string | undefined;
  readonly delayedBy: string | undefined;
}

/**
 * The runs that a decision takes into account. The blocked run of an occurrence is pending, but a
 * blocked requested run does not count: no occurrence is dropped for it, and none stops it. The
 * same holds for the run of a removed schedule with this name, which only keeps the turn.
 */
function readRuns(
  runtime: Runtime,
  facts: ScheduleFacts,
  now: Instant,
): { readonly updates: readonly RunUpdate[]; readonly active: readonly ActiveRun[] } {
  const updates: RunUpdate[] = [];
  const active: ActiveRun[] = [];
  const own = facts.runs.filter(({ scheduleUid }) => scheduleUid === facts.record.uid);
  for (const before of own.filter((run) => !(isBlocked(run) && isRequestedRun(run)))) {
    const { scheduledAt: occurrenceAt } = factsOf(before);
    try {
      const one = reclaimIfExpired(runtime, before, now);
      updates.push(one);
      const run = activeRun(one.state, { occurrenceAt });
      if (run !== undefined) active.push(run);
    } catch {
      // A newer release may have written it, and will continue it.
      active.push(...unreadRun(before, occurrenceAt));
    }
  }
  const ended = (facts.withChildren ?? []).filter((id) => active.every((run) => run.id !== id));
  return {
    updates,
    active: [...active, ...ended.map((id) => ({ id, status: "stopping" }) as const)],
  };
}

/** An unreadable run, as far as its columns describe it. */
function unreadRun(record: JobRecord, occurrenceAt?: Instant): readonly ActiveRun[] {
  const { id } = record;
  if (!isActive(record)) return [];
  const at = occurrenceAt === undefined ? {} : { occurrenceAt };
  return [{ id, status: isQueued(record) ? "pending" : "running", ...at }];
}

interface RunUpdate {
  readonly before: JobRecord;
  readonly state: WorkState;
  readonly write?: JobWrite | undefined;
  readonly events: readonly SchedulerEvent[];
}

/** An expired lease counts as a lost attempt, so that a dead process blocks no occurrence. */
function reclaimIfExpired(runtime: Runtime, before: JobRecord, now: Instant): RunUpdate {
  const state = readJob(before);

  const run: RunUpdate = { before, state, events: [] };
  if ((before.leaseExpiresAt ?? Infinity) > now) return run;
  // Its worker may be alive, and about to renew the lease or store a result.
  if (isRecovering(runtime)) return run;
  return advance(runtime, run, endOf({ record: before }, lossOf(before, now), now).event);
}

function advance(
  { retention }: Runtime,
  run: RunUpdate,
  event: Parameters<typeof advanceJob>[2],
): RunUpdate {
  const { before } = run;
  const { transition, write } = advanceJob(run.write?.next ?? before, run.state, event, retention);
  if (write === undefined) return run;
  // Two steps are one write of the record that was read.
  const next = write.next && { ...write.next, version: before.version + 1 };
  const events = [...run.events, ...jobEvents(run.state, transition, event.at)];
  return {
    before,
    state: transition.state ?? run.state,
    write: { ...write, before, next },
    events,
  };
}

function nextRecord(
  { record, recheckAt }: TurnChange,
  { schedule, wake, outcomes, evidence }: Decision,
  hasEnded: boolean,
): ScheduleRecord {
  const hasBlockedRuns = record.blockedBy !== undefined;
  const waitsForRun = (wake.kind === "runEnd" || hasBlockedRuns) && !hasEnded;
  const runEndAt = hasEnded ? evidence.now : recheckAt;
  const nextAt = wake.kind === "runEnd" ? runEndAt : wake.kind === "at" ? wake.at : undefined;
  // No notification follows the deletion of a Job that has the name of the next run.
  const isNameTaken = outcomes.some(({ reason }) => reason === "nameTaken");
  const wakeAt = isNameTaken || hasBlockedRuns ? Math.min(nextAt ?? Infinity, runEndAt) : nextAt;
  const baseAt = baseOf(schedule);
  const state = JSON.stringify(schedule);
  return { ...record, state, baseAt, wakeAt, waitsForRun, problem: undefined };
}

/** A stored template with the defaults of its handler. */
export function templateOf(runtime: Runtime, json: string): JobTemplate {
  const template = JSON.parse(json) as JobTemplate;
  const merged = runtime.definitions?.withDefaults(template) ?? template;
  return merged;
}

/** The Job of a run that a decision creates. */
function runRecord(
  runtime: Runtime,
  { uid, namespace, template }: ScheduleRecord,
  run: Extract<Outcome, { outcome: "create" }> & Repair & { readonly isCatchUp: boolean },
  schedule: ScheduleState,
  now: Instant,
): JobRecord {
  const { at, runName, standsFor, delayedBy } = run;
  // Only the runs of a control plane, which has no definitions, wait for a node.
  const limit = runtime.definitions === undefined ? startLimitOf(schedule.spec) : {};
  const spec: WorkSpec = { ...templateOf(runtime, template), ...limit, name: runName };
  // With its limit filled in, a stored template is never refused for unused delays.
  const backoffLimit = backoffLimitOf(spec);
  const created = createJob({ ...spec, backoffLimit }, { jobId: runName, namespace, now });
  const facts = { origin: "schedule", scheduledAt: at, standsFor, history: historyOf(schedule) };
  const awaitsDefaults = runtime.definitions?.awaitsDefaults(spec);
  return newRecord(
    created,
    { ...facts, isCatchUp: run.isCatchUp || undefined, delayedBy, awaitsDefaults },
    uid,
  );
}

function ledgerRow(
  { uid: scheduleUid }: ScheduleRecord,
  outcome: RecordedOutcome,
  decidedAt: Instant,
): readonly LedgerRecord[] {
  if (outcome.outcome === "hold") return [];
  const isRun = outcome.outcome === "create";
  const span = isRun
    ? { firstAt: outcome.at, lastAt: outcome.at, count: 1, countIsExact: true }
    : outcome;
  return [
    {
      scheduleUid,
      origin: "schedule",
      firstAt: span.firstAt,
      lastAt: span.lastAt,
      count: span.count,
      countIsExact: span.countIsExact,
      outcome: outcome.outcome,
      reason: outcome.reason,
      decidedAt,
      jobId: isRun ? outcome.runName : undefined,
    },
  ];
}
