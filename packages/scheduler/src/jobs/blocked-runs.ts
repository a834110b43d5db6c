import type { Decision, ScheduleState } from "@mesh/concurrency";
import { decideSchedule, parseScheduleState } from "@mesh/concurrency";
import { policyBesideRequestedRun, startableRuns } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { transitionJob } from "@mesh/jobs";
import { deadlineStartAt } from "@mesh/jobs/internal";
import { factsOf, readJob, startTimesOf, storedState } from "../model/job-state.ts";
import { asBlocked, isActive, isBlocked, isFinished } from "../model/phase.ts";
import type { JobRecord, JobWrite, ScheduleChange, ScheduleFacts } from "../model/records.ts";
import { historyText } from "../model/writes.ts";
import type { InternalStore } from "../stores/store.ts";

// A backfill, rerun or retry that must not overlap other runs of its schedule is stored as blocked.
// Each decision of the schedule unblocks as many runs as its concurrency policy allows.

export const isActiveRequestedRun = (run: JobRecord): boolean =>
  isActive(run) && (/^(backfill|rerun):/.test(factsOf(run).origin ?? "") || wasReopened(run));

const wasReopened = (run: JobRecord): boolean => storedState(run).job?.budget !== undefined;

/**
 * Calls `decideSchedule` with the concurrency policy that applies while a backfill or rerun is
 * active. The returned schedule keeps its own policy.
 */
export function decideBesideRequestedRun(
  ...[schedule, active, options]: Parameters<typeof decideSchedule>
): Decision {
  const { spec } = schedule;
  const concurrencyPolicy = policyBesideRequestedRun(spec.concurrencyPolicy);
  const decision = decideSchedule(
    { ...schedule, spec: { ...spec, concurrencyPolicy } },
    active,
    options,
  );
  return { ...decision, schedule: { ...decision.schedule, spec } };
}

/**
 * While all schedules are suspended, unblocks the next runs of the schedules whose runs these
 * writes have ended. Schedule decisions normally do that, but none are made during a suspension.
 */
export async function unblockDuringPause(
  store: InternalStore,
  writes: readonly JobWrite[],
): Promise<void> {
  const uids = new Set(
    writes.flatMap(({ endsRun, before }) => (endsRun && before.scheduleUid) || []),
  );
  if (uids.size === 0 || (await store.pause()) === undefined) return;
  const changeOf = (facts: ScheduleFacts): ScheduleChange => ({
    record: facts.record,
    writes: unblockUndecided(facts, store.now()),
  });
  for (const uid of uids) {
    const [schedule] = await store.listSchedules({ uid, limit: 1 });
    if (schedule !== undefined) {
      await store.editSchedule(schedule, (facts) => ({
        answer: undefined,
        change: facts?.runs.some(isBlocked) ? changeOf(facts) : undefined,
      }));
      continue;
    }
    // The schedule was removed, and only `editSchedules` can edit a removed one. The empty owner
    // matches no schedule, so only the named one is loaded.
    for (const { namespace, name } of await store.listSchedules({
      uid,
      isRemoved: true,
      limit: 1,
    })) {
      await store.editSchedules({ namespace, owner: "", names: [name] }, (stored) => ({
        answer: undefined,
        changes: stored.filter(({ record }) => record.uid === uid).map(changeOf),
      }));
    }
  }
}

/** The writes that unblock runs of a suspended or removed schedule. */
export function unblockUndecided(
  { record, runs }: Pick<ScheduleFacts, "record" | "runs">,
  now: Instant,
): readonly JobWrite[] {
  const active = runs.filter(isActive).length;
  const schedule = parseScheduleState(JSON.parse(record.state));
  return unblockRuns(schedule, runs.filter(isBlocked), { active, now });
}

/**
 * Returns a schedule's new `jobs`, with those marked as blocked that its concurrency policy does
 * not allow beside the existing `runs`.
 */
export function blockRuns(
  { spec }: ScheduleState,
  { jobs, runs }: { readonly jobs: readonly JobRecord[]; readonly runs: readonly JobRecord[] },
): readonly JobRecord[] {
  const active = runs.filter((run) => !isFinished(run)).length;
  const count = startableRuns(spec.concurrencyPolicy, { active, waiting: jobs.length });
  return jobs.map((job, i) => (i < count ? job : asBlocked(job)));
}

/**
 * The writes that unblock as many of the first `blocked` runs as the concurrency policy allows
 * beside `active` other runs.
 */
export function unblockRuns(
  { spec }: ScheduleState,
  blocked: readonly JobRecord[],
  { active, now }: { readonly active: number; readonly now: Instant },
): readonly JobWrite[] {
  const count = startableRuns(spec.concurrencyPolicy, { active, waiting: blocked.length });
  return blocked.slice(0, count).map((record) => unblock(record, now));
}

/**
 * The write that unblocks a Job. Its deadline restarts, so the time spent blocked does not count.
 */
export function unblock(before: JobRecord, now: Instant): JobWrite {
  const createdAt = deadlineStartAt(startTimesOf(before), now);
  const fresh = readJob({ ...before, createdAt: now });
  const { budget } = fresh.job;
  const start = budget === undefined ? { createdAt } : { budget: { ...budget, startedAt: now } };
  const state = { ...fresh, job: { ...fresh.job, ...start } };
  const { wake } = transitionJob(state, { type: "timeReached", at: now });
  const version = before.version + 1;
  const history = historyText(state);
  return {
    before,
    next: {
      ...before,
      version,
      dueAt: Math.max(now, factsOf(before).startAt ?? now),
      wakeAt: wake?.at,
      history,
    },
  };
}
