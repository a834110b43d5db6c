import type { Instant } from "@mesh/input";
import { noteDecided } from "../jobs/history-limits.ts";
import { shareKeepDays } from "../jobs/keep-days.ts";
import { decisionEvents, type SchedulerEvent } from "../model/events.ts";
import type { ScheduleChange, ScheduleFacts, ScheduleRecord } from "../model/records.ts";
import { scheduleFields, scheduleLabel } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import { decideFacts } from "./decide.ts";
import { blockingOverrun, describeOverrun } from "./overrun.ts";
import { cancelUnstartedRuns, decideRemoved } from "./removal.ts";

/** The most schedules that one transaction decides, and after how many runs it decides no more. */
const PAGE = 200;
const RUNS = 100;
const PROBLEM_MS = 5 * 60_000;
/** When to retry schedules that are locked. The wait doubles, as behind a caller's transaction. */
const TAKEN_MS = { first: 20, last: 320 };

/** Decides some due schedules. Returns when to run again. */
export const decideDue = (runtime: Runtime): Promise<Instant | undefined> =>
  scheduleDecider(runtime)();

/**
 * A pass that decides due schedules, a few or many at a time: after an outage each of them may have
 * a hundred runs to create, and neither other work nor callers should wait for all of those.
 */
export function scheduleDecider(runtime: Runtime): () => Promise<Instant | undefined> {
  const { store, emit, keep } = runtime;
  let limit = PAGE;
  let takenMs = 0;
  return async () => {
    await Promise.all([store.wakeAhead(), runtime.definitions?.refresh(), shareKeepDays(runtime)]);
    let events: SchedulerEvent[] = [];
    let changes: ScheduleChange[] = [];
    const { count, nextAt } = await store.decideSchedules({ limit, keep }, (due) => {
      // A retry after a conflict discards the events of the first call.
      events = [];
      changes = [];
      let runs = 0;
      while (changes.length < due.length && runs < RUNS) {
        const change = decideOne(runtime, due[changes.length] as ScheduleFacts, events);
        runs += change.jobs?.length ?? 0;
        changes.push(change);
      }
      if (changes.length < due.length) limit = changes.length;
      else if (runs < RUNS / 2) limit = Math.min(2 * limit, PAGE);
      return changes;
    });
    // Another process may have decided everything meanwhile: then nothing happened here.
    if (count > 0) {
      for (const event of events) emit(event);
      await noteDecided(runtime, changes);
      for (const { record } of changes) {
        if (record.deletedAt !== undefined) await cancelUnstartedRuns(runtime, record);
      }
    }
    const isTaken = count === 0 && nextAt !== undefined && nextAt <= store.now();
    takenMs = isTaken ? Math.min(2 * takenMs || TAKEN_MS.first, TAKEN_MS.last) : 0;
    return isTaken ? store.now() + takenMs : nextAt;
  };
}

/** A schedule that cannot be decided reports why, and does not affect the others. */
function decideOne(
  runtime: Runtime,
  facts: ScheduleFacts,
  events: SchedulerEvent[],
): ScheduleChange {
  const now = runtime.store.now();
  const { record } = facts;
  try {
    if (record.deletedAt !== undefined) return decideRemoved(runtime, facts);
    const decided = decideFacts(runtime, facts, now);
    const { decision, change, events: ofRuns, aheadUntil } = decided;
    const wasWaiting = record.waitsForRun && decision.wake.kind === "runEnd";
    events.push(...ofRuns);
    if (decided.isPostponed) return change;
    const ofDecision = decisionEvents(record, decision);
    // `run.held` was emitted when the wait began.
    events.push(...ofDecision.filter(({ type }) => !wasWaiting || type !== "run.held"));
    if (aheadUntil !== undefined) events.push(clockEvent(record, now, aheadUntil));
    return { ...change, record: watchOverrun(runtime, facts, change.record, events) };
  } catch (error) {
    const problem = String((error as Error).message).replaceAll(/\s*\n\s*/g, "; ");
    if (record.problem !== problem) {
      const { namespace } = record;
      const schedule = scheduleLabel(record);
      const message = `${schedule} cannot be evaluated: ${problem}`;
      events.push({
        type: "schedule.problem",
        at: now,
        namespace,
        ...scheduleFields(record),
        message,
      });
    }
    return { record: { ...record, problem, wakeAt: now + PROBLEM_MS } };
  }
}

/**
 * Reports once that the run for which others wait takes too long. Returns the decided schedule,
 * which wakes at that time. A control plane, which has no definitions, reports this itself.
 */
function watchOverrun(
  { definitions, store, zones }: Runtime,
  { record: before, runs }: ScheduleFacts,
  record: ScheduleRecord,
  events: SchedulerEvent[],
): ScheduleRecord {
  const overrun = definitions && blockingOverrun(record, runs, zones);
  if (overrun === undefined) return record;
  const at = store.now();
  if (overrun.at > at) return { ...record, wakeAt: Math.min(record.wakeAt ?? at, overrun.at) };
  if (before.waitsForRun && (before.wakeAt ?? at) > overrun.at) return record;
  const subject = { namespace: record.namespace, ...scheduleFields(record), jobId: overrun.runId };
  const message = `${scheduleLabel(record)}: ${describeOverrun(overrun)}`;
  events.push({ type: "schedule.blocked", at, ...subject, message });
  return record;
}

function clockEvent(record: ScheduleRecord, at: Instant, until: Instant): SchedulerEvent {
  const { namespace } = record;
  const schedule = scheduleLabel(record);
  const ahead = new Date(until).toISOString();
  const message = `a clock that was ahead had decided ${schedule} up to ${ahead}: continuing`;
  return { type: "schedule.clockAhead", at, namespace, ...scheduleFields(record), message };
}
