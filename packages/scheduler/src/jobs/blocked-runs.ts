import {
  type Decision,
  decideSchedule,
  parseScheduleState,
  policyBesideRequestedRun,
  type ScheduleState,
  startableRuns,
} from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { transitionJob } from "@mesh/jobs";
import { delaySecondsOf, factsOf, readJob } from "../model/job-state.ts";
import { isHeldRun } from "../model/phase.ts";
import type { JobRecord, JobWrite, ScheduleFacts } from "../model/records.ts";
import { historyText } from "../model/writes.ts";
import type { Store } from "../stores/store.ts";

export const isActiveRequestedRun = (run: JobRecord): boolean =>
  run.dueAt !== undefined &&
  (/^(backfill|rerun):/.test(factsOf(run).origin ?? "") || wasReopened(run));

const wasReopened = ({ history = "" }: JobRecord): boolean => history.includes('"budget":');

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

/** Nothing is decided while all schedules are suspended, so the end of a run releases the next. */
export async function releaseDuringPause(store: Store, writes: readonly JobWrite[]): Promise<void> {
  const uids = new Set(
    writes.flatMap(({ endsRun, before }) => (endsRun && before.scheduleUid) || []),
  );
  if (uids.size === 0 || (await store.pause()) === undefined) return;
  for (const uid of uids) {
    const [schedule] = await store.listSchedules({ uid, limit: 1 });
    if (schedule === undefined) continue;
    await store.editSchedule(schedule, (facts) => ({
      answer: undefined,
      change: facts?.runs.some(isHeldRun)
        ? { record: facts.record, writes: releaseUndecided(facts, store.now()) }
        : undefined,
    }));
  }
}

/** The writes that release held runs of a schedule whose occurrences are not being decided. */
export function releaseUndecided(
  { record, runs }: Pick<ScheduleFacts, "record" | "runs">,
  now: Instant,
): readonly JobWrite[] {
  const active = runs.filter(({ dueAt }) => dueAt !== undefined).length;
  const schedule = parseScheduleState(JSON.parse(record.state));
  return releaseRuns(schedule, runs.filter(isHeldRun), { active, now });
}

/** The new `jobs` of a schedule, held as far as its policy requires beside its existing `runs`. */
export function holdRuns(
  { spec }: ScheduleState,
  { jobs, runs }: { readonly jobs: readonly JobRecord[]; readonly runs: readonly JobRecord[] },
): readonly JobRecord[] {
  const active = runs.filter((run) => run.dueAt !== undefined || isHeldRun(run)).length;
  const count = startableRuns(spec.concurrencyPolicy, { active, waiting: jobs.length });
  return jobs.map((job, i) => (i < count ? job : { ...job, dueAt: undefined, wakeAt: undefined }));
}

/** The writes that release the first of the `held` runs, as far as `active` others allow it. */
export function releaseRuns(
  { spec }: ScheduleState,
  held: readonly JobRecord[],
  { active, now }: { readonly active: number; readonly now: Instant },
): readonly JobWrite[] {
  const count = startableRuns(spec.concurrencyPolicy, { active, waiting: held.length });
  return held.slice(0, count).map((record) => releaseHeld(record, now));
}

/** The state is recreated, so that the time spent held does not count towards a deadline. */
export function releaseHeld(before: JobRecord, now: Instant): JobWrite {
  // The stored deadline includes the wait for `startAt`, which passed while the Job was held.
  const createdAt = Math.max(before.createdAt, now - delaySecondsOf(before) * 1000);
  const held = readJob({ ...before, createdAt: now });
  const { budget } = held.job;
  const start = budget === undefined ? { createdAt } : { budget: { ...budget, startedAt: now } };
  const state = { ...held, job: { ...held.job, ...start } };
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
