import type { Decision, ScheduleState } from "@mesh/concurrency";
import {
  decideSchedule,
  parseScheduleState,
  policyBesideRequestedRun,
  startableRuns,
} from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { transitionJob } from "@mesh/jobs";
import { deadlineStartAt } from "@mesh/jobs/deadlines";
import { factsOf, readJob, startTimesOf, storedState } from "../model/job-state.ts";
import { asBlocked, isActive, isBlocked, isFinished } from "../model/phase.ts";
import type { JobRecord, JobWrite, ScheduleChange, ScheduleFacts } from "../model/records.ts";
import { historyText } from "../model/writes.ts";
import type { Store } from "../stores/store.ts";

// A backfill, rerun or retry that may not overlap is stored as blocked. Each decision of its
// schedule unblocks as many as the policy allows.

export const isActiveRequestedRun = (run: JobRecord): boolean =>
  isActive(run) && (/^(backfill|rerun):/.test(factsOf(run).origin ?? "") || wasReopened(run));

const wasReopened = (run: JobRecord): boolean => storedState(run).job?.budget !== undefined;

/** A decision under the policy that holds beside a backfill or rerun. The spec stays as it is. */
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

/** Nothing is decided while all schedules are suspended, so the end of a run unblocks the next. */
export async function unblockDuringPause(store: Store, writes: readonly JobWrite[]): Promise<void> {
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
    // Only the edit that `sync` uses reaches a removed schedule. No schedule has an empty owner.
    for (const { namespace, name } of await store.listSchedules({
      uid,
      isRemoved: true,
      limit: 1,
    })) {
      await store.editSchedules?.({ namespace, owner: "", names: [name] }, (stored) => ({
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

/** A schedule's new `jobs`, blocked as far as its policy requires beside its existing `runs`. */
export function blockRuns(
  { spec }: ScheduleState,
  { jobs, runs }: { readonly jobs: readonly JobRecord[]; readonly runs: readonly JobRecord[] },
): readonly JobRecord[] {
  const active = runs.filter((run) => !isFinished(run)).length;
  const count = startableRuns(spec.concurrencyPolicy, { active, waiting: jobs.length });
  return jobs.map((job, i) => (i < count ? job : asBlocked(job)));
}

/** The writes that unblock the first of the `blocked` runs, as far as `active` others allow it. */
export function unblockRuns(
  { spec }: ScheduleState,
  blocked: readonly JobRecord[],
  { active, now }: { readonly active: number; readonly now: Instant },
): readonly JobWrite[] {
  const count = startableRuns(spec.concurrencyPolicy, { active, waiting: blocked.length });
  return blocked.slice(0, count).map((record) => unblock(record, now));
}

/** The state is recreated, so that the time spent blocked does not count towards a deadline. */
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
