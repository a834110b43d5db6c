import type { ActiveRun, Decision, Outcome, ScheduleState } from "@mesh/concurrency";
import { baseOf, decideSchedule, recoverClock, stopRequest } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { activeRun, createJob } from "@mesh/jobs";
import { startLimitOf } from "@mesh/jobs/internal";
import { warnOfUnusedBackoff } from "../jobs/backoff-warning.ts";
import {
  decideBesideRequestedRun,
  isActiveRequestedRun,
  unblockRuns,
} from "../jobs/blocked-runs.ts";
import { withFollowUp } from "../jobs/follow-up.ts";
import { endOf } from "../jobs/transitions.ts";
import type { RecordedOutcome, SchedulerEvent } from "../model/events.ts";
import { jobEvents, outcomesOf } from "../model/events.ts";
import type { WorkSpec, WorkState } from "../model/job-state.ts";
import { factsOf, historyOf, newRecord, readJob } from "../model/job-state.ts";
import { lossOf } from "../model/losses.ts";
import { isActive, isBlocked, isQueued, leaseEndOf } from "../model/phase.ts";
import {
  type JobRecord,
  type JobWrite,
  KEPT_RUNS,
  type LedgerRecord,
  type ScheduleChange,
  type ScheduleFacts,
  type ScheduleRecord,
} from "../model/records.ts";
import { type JobTemplate, stateOf } from "../model/schedule.ts";
import { advanceJob } from "../model/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import { isRecovering } from "../runtime/loop.ts";

/** A schedule that waits for a run is decided again after this, in case its wake-up is lost. */
export const RECHECK_MS = 30_000;

/** A decision with everything that it changes, not yet stored. */
export function decideFacts(
  runtime: Runtime,
  { record, runs, ahead, namesInUse }: ScheduleFacts,
  now: Instant,
): {
  readonly decision: Decision;
  readonly change: ScheduleChange;
  /** What became of runs that were lost, or are to stop. */
  readonly events: readonly SchedulerEvent[];
  readonly aheadUntil?: Instant;
} {
  const state = stateOf(record);
  const updates: RunUpdate[] = [];
  const active: ActiveRun[] = [];
  for (const before of runs.filter((run) => !isBlocked(run))) {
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
  const { schedule, decided, aheadUntil } = recoverClock(state, { now, decided: ahead.map(rowOf) });
  const { zones } = runtime;
  const decide = runs.some(isActiveRequestedRun) ? decideBesideRequestedRun : decideSchedule;
  const decision = decide(schedule, active, { now, zones, decided, namesInUse });
  const created = decision.outcomes.flatMap((outcome) =>
    outcome.outcome === "create" ? [runRecord(runtime, record, outcome, schedule, now)] : [],
  );
  const stops = new Set(decision.stopRunIds);
  const runsNow = updates.map((run) =>
    stops.has(run.before.id)
      ? advance(runtime, run, { type: stopRequest(decision), at: now })
      : run,
  );
  const writes = runsNow.flatMap(({ write }) => (write ? withFollowUp(runtime, write) : []));
  // Occurrences go first: blocked runs fill the gaps between them.
  const blocked = runs.filter(isBlocked);
  const released = unblockRuns(schedule, blocked, { active: active.length + created.length, now });
  const ids = [...active, ...created, ...blocked].map(({ id }) => id);
  const isAllowed = schedule.spec.concurrencyPolicy === "Allow";
  const ledger = outcomesOf(decision).flatMap((outcome) => ledgerRow(record, outcome, now));
  return {
    decision,
    events: runsNow.flatMap(({ events }) => events),
    change: {
      record: {
        ...nextRecord(record, decision, {
          now,
          writes,
          hasBlockedRuns: blocked.length > released.length,
        }),
        // Allow ignores active runs, but an edit may set another policy.
        runs: JSON.stringify(isAllowed ? ids.slice(-KEPT_RUNS) : ids),
      },
      ledger,
      evidence:
        ledger.length === 0 ? undefined : { at: now, text: JSON.stringify(decision.evidence) },
      jobs: created,
      writes: [...writes, ...released],
    },
    ...(aheadUntil === undefined ? {} : { aheadUntil }),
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
  if ((leaseEndOf(before) ?? Infinity) > now) return run;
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
  const { step, write } = advanceJob(run.write?.next ?? before, run.state, event, retention);
  if (write === undefined) return run;
  // Two steps are one write of the record that was read.
  const next = write.next && { ...write.next, version: before.version + 1 };
  const events = [...run.events, ...jobEvents(run.state, step, event.at)];
  return { before, state: step.state ?? run.state, write: { ...write, before, next }, events };
}

function nextRecord(
  record: ScheduleRecord,
  { schedule, wake, outcomes }: Decision,
  {
    now,
    writes,
    hasBlockedRuns,
  }: {
    readonly now: Instant;
    readonly writes: readonly JobWrite[];
    readonly hasBlockedRuns: boolean;
  },
) {
  // An unclaimed run ends with the request to stop, so no later end would wake the schedule.
  const hasEnded = writes.some(({ endsRun }) => endsRun);
  const waitsForRun = (wake.kind === "runEnd" || hasBlockedRuns) && !hasEnded;
  const runEndAt = hasEnded ? now : now + RECHECK_MS;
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
  warnOfUnusedBackoff(runtime, merged);
  return merged;
}

/** The Job of a run that a decision creates. */
function runRecord(
  runtime: Runtime,
  { uid, namespace, template }: ScheduleRecord,
  { at, runName, standsFor }: Extract<Outcome, { outcome: "create" }>,
  schedule: ScheduleState,
  now: Instant,
): JobRecord {
  // Only the runs of a control plane, which has no definitions, wait for a node.
  const limit = runtime.definitions === undefined ? startLimitOf(schedule.spec) : {};
  const spec: WorkSpec = { ...templateOf(runtime, template), ...limit, name: runName };
  const created = createJob(spec, { jobId: runName, namespace, now });
  const facts = { origin: "schedule", scheduledAt: at, standsFor, history: historyOf(schedule) };
  const awaitsDefaults = runtime.definitions?.awaitsDefaults(spec);
  return newRecord(created, { ...facts, awaitsDefaults }, uid);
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
