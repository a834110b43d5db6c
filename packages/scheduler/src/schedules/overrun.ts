import type { ScheduleState } from "@mesh/concurrency";
import { allowsOverlap, overrunAt } from "@mesh/concurrency/internal";
import type { ZoneSource } from "@mesh/cron";
import type { Instant } from "@mesh/input";
import { currentTask, deadlineOf } from "@mesh/jobs";
import { readJob, startsOf, type WorkState } from "../model/job-state.ts";
import { isActive } from "../model/phase.ts";
import type { JobRecord, ScheduleRecord } from "../model/records.ts";
import { stateOf } from "../model/schedule.ts";

/** When a run started, and from when it counts as taking too long. */
export interface Overrun {
  readonly runId: string;
  readonly startedAt: Instant;
  readonly at: Instant;
}

/**
 * Applies `overrunAt` to a run. Undefined if the run has not started, or it or its schedule cannot
 * be read: those are other problems.
 */
export function overrunOf(
  schedule: Pick<ScheduleRecord, "state" | "blockedBy">,
  run: JobRecord,
  zones: ZoneSource | undefined,
  { isSkipping = false, now = -Infinity } = {},
): Overrun | undefined {
  try {
    const state = readJob(run);
    const { snoozedAt, updatedAt, notBefore = Infinity } = currentTask(state);
    // An attempt that has begun to wait has no start time, so its turn stands in for that.
    const turnAt = snoozedAt && (state.job.budget?.startedAt ?? state.job.createdAt);
    const assignedAt = run.worker === undefined ? undefined : updatedAt;
    const parsed = stateOf(schedule);
    const isAwaited = schedule.blockedBy === run.id;
    // Under `Allow`, other runs wait only while this one works.
    const startedAt =
      isAwaited && allowsOverlap(parsed.spec)
        ? (run.claimedAt ?? currentTask(state).startedAt)
        : (turnAt ?? startsOf(state).firstAt ?? assignedAt);
    if (startedAt === undefined) return undefined;
    const deadlineAt = stopTimeOf(state);
    // With `now`, the time from the end of its last wait to the next worker does not count.
    const pausedMs = Math.max(0, Math.min(run.claimedAt ?? now, now) - notBefore);
    const options = { deadlineAt, isAwaited, isSkipping, zones };
    const at = overrunAt(parsed, { ...options, startedAt: startedAt + pausedMs });
    return at === undefined ? undefined : { runId: run.id, startedAt, at };
  } catch {
    return undefined;
  }
}

/** The overrun of the run for which others wait, or for which `Skip` drops occurrences. */
export function blockingOverrun(
  schedule: ScheduleRecord,
  runs: readonly JobRecord[],
  { zones, now }: { readonly zones: ZoneSource | undefined; readonly now: Instant },
): Overrun | undefined {
  const run = runs.find((one) => isActive(one) && (schedule.blockedBy ?? one.id) === one.id);
  if (run === undefined) return undefined;
  if (schedule.waitsForRun) return overrunOf(schedule, run, zones, { now });
  const { spec } = JSON.parse(schedule.state) as ScheduleState;
  const isSkipping = spec.concurrencyPolicy === "Skip" && !spec.suspended;
  return isSkipping ? overrunOf(schedule, run, zones, { isSkipping, now }) : undefined;
}

export const describeOverrun = ({ runId, startedAt }: Overrun): string =>
  `its run ${runId} has been active since ${new Date(startedAt).toISOString()}, ` +
  "and keeps other runs from starting: cancel it if it hangs";

/** If a run has a deadline: when its current attempt is, or was, asked to stop. */
function stopTimeOf({ job, tasks }: WorkState): Instant | undefined {
  const { attemptDeadlineSeconds = Infinity } = job.spec;
  const { createdAt = 0, notBefore = createdAt, startedAt = notBefore } = tasks.at(-1) ?? {};
  const at = Math.min(deadlineOf(job) ?? Infinity, startedAt + attemptDeadlineSeconds * 1000);
  return at === Infinity ? undefined : Math.min(at, job.completedAt ?? Infinity);
}
