import type { ActiveRun, Decision, Outcome, ScheduleState } from "@mesh/concurrency";
import { baseOf, catchUpRuns, decideSchedule, recoverClock, stopRequest } from "@mesh/concurrency";
import { continuesBacklog } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { activeRun, createJob } from "@mesh/jobs";
import { backoffLimitOf, startLimitOf } from "@mesh/jobs/internal";
import {
  decideBesideRequestedRun,
  hasMoreBlocked,
  isCatchUp,
  isRepairActive,
  type TurnChange,
  takeTurns,
} from "../jobs/blocked-runs.ts";
import { withFollowUp } from "../jobs/follow-up.ts";
import { endOf } from "../jobs/transitions.ts";
import type { RecordedOutcome, SchedulerEvent } from "../model/events.ts";
import { jobEvents, outcomesOf } from "../model/events.ts";
import type { WorkState } from "../model/job-state.ts";
import { factsOf, historyOf, newRecord, readJob } from "../model/job-state.ts";
import { lossOf } from "../model/losses.ts";
import { isActive, isBlocked, isFinished, isQueued, isRequestedRun } from "../model/phase.ts";
import type {
  JobRecord,
  JobWrite,
  LedgerRecord,
  ScheduleChange,
  ScheduleFacts,
  ScheduleRecord,
} from "../model/records.ts";
import { type JobTemplate, stateOf } from "../model/schedule.ts";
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
  const { record, runs, ahead, namesInUse } = facts;
  const { updates, active } = readRuns(runtime, facts, now);
  const { schedule, decided, aheadUntil } = recoverClock(stateOf(record), {
    now,
    decided: ahead.map(rowOf),
  });
  const { zones } = runtime;
  const decide = isRepairActive(facts) ? decideBesideRequestedRun : decideSchedule;
  const since = runs.find((run) => !isFinished(run) && isCatchUp(run))?.createdAt;
  const options = { now, zones, decided, namesInUse };
  let decision = decide(schedule, active, options);
  if (continuesBacklog(decision, since)) decision = decide(schedule, [], options);
  const stops = new Set(decision.stopRunIds);
  const runsNow = updates.map((run) =>
    stops.has(run.before.id)
      ? advance(runtime, run, { type: stopRequest(decision), at: now })
      : run,
  );
  const events = runsNow.flatMap((run) => run.events);
  const stopped = runsNow.flatMap(({ write }) => (write ? withFollowUp(runtime, write) : []));
  // The decision would also stop the blocked runs that are not loaded, so stop all of those first.
  if (hasMoreBlocked(facts) && stops.has(runs.findLast(isBlocked)?.id as string)) {
    const change = { record: { ...record, wakeAt: now }, writes: stopped };
    return { decision, events, change, isPostponed: true };
  }
  const catchUps = new Set(catchUpRuns(decision, { since }));
  const added = decision.outcomes
    .filter((outcome) => outcome.outcome === "create")
    .map((outcome) => ({ ...outcome, isCatchUp: catchUps.has(outcome.runName) }))
    .map((run) => runRecord(runtime, record, run, schedule, now));
  // `Supersede` creates its run in the next decision, so no requested run may take the turn now.
  const turnHolder = decision.wake.kind === "runEnd" ? decision.stopRunIds[0] : undefined;
  const turns = takeTurns(schedule, facts, { now, added, stopped, turnHolder });
  const ledger = outcomesOf(decision).flatMap((outcome) => ledgerRow(record, outcome, now));
  const hasEffect = ledger.length > 0 || stops.size > 0;
  return {
    decision,
    events,
    change: {
      // An unclaimed run ends with the request to stop, so no later end would wake the schedule.
      record: nextRecord(
        turns,
        decision,
        stopped.some(({ endsRun }) => endsRun),
      ),
      ledger,
      evidence: hasEffect ? { at: now, text: JSON.stringify(decision.evidence) } : undefined,
      jobs: turns.jobs,
      writes: [...stopped, ...turns.writes],
    },
    ...(aheadUntil === undefined ? {} : { aheadUntil }),
  };
}

/**
 * The runs that a decision takes into account. The blocked run of an occurrence is pending, but a
 * blocked requested run does not count: it fills the gaps between occurrences.
 */
function readRuns(
  runtime: Runtime,
  facts: ScheduleFacts,
  now: Instant,
): { readonly updates: readonly RunUpdate[]; readonly active: readonly ActiveRun[] } {
  const updates: RunUpdate[] = [];
  const active: ActiveRun[] = [];
  for (const before of facts.runs.filter((run) => !(isBlocked(run) && isRequestedRun(run)))) {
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
  run: Extract<Outcome, { outcome: "create" }> & { readonly isCatchUp: boolean },
  schedule: ScheduleState,
  now: Instant,
): JobRecord {
  const { at, runName, standsFor } = run;
  // Only the runs of a control plane, which has no definitions, wait for a node.
  const limit = runtime.definitions === undefined ? startLimitOf(schedule.spec) : {};
  const spec: WorkSpec = { ...templateOf(runtime, template), ...limit, name: runName };
  // With its limit filled in, a stored template is never refused for unused delays.
  const backoffLimit = backoffLimitOf(spec);
  const created = createJob({ ...spec, backoffLimit }, { jobId: runName, namespace, now });
  // `origin` comes first, because the index `jobs_blocked_runs` reads the start of this JSON.
  const facts = { origin: "schedule", scheduledAt: at, standsFor, history: historyOf(schedule) };
  const awaitsDefaults = runtime.definitions?.awaitsDefaults(spec);
  return newRecord(
    created,
    { ...facts, isCatchUp: run.isCatchUp || undefined, awaitsDefaults },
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

/** A row as `recoverClock` takes it. An expired run keeps its name, so it counts as created. */
function rowOf({ outcome, jobId, firstAt, lastAt, count, countIsExact }: LedgerRecord) {
  return outcome === "create" || jobId !== undefined
    ? ({ outcome: "create", at: lastAt } as const)
    : ({ outcome, firstAt, lastAt, count, countIsExact } as const);
}
