import { explainWait, type RunTimes, spreadOffsetMs } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { currentTask, explainFailure, explainJobReason } from "@mesh/jobs";
import { countAttempts } from "../model/events.ts";
import { readJob, type WorkState } from "../model/job-state.ts";
import { isBlocked } from "../model/phase.ts";
import { stateOf } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import type { ListedRun } from "../stores/filters.ts";
import { summaryOf } from "./views.ts";

export const MINUTE = 60_000;
/** An instant in UTC, without its seconds if there are none. */
export const utc = (at: Instant): string => new Date(at).toISOString().replace(/:00\.000Z$/, "Z");

/** How many runs around an occurrence may have held it. */
const AROUND = 100;

/** What the run of an occurrence waited for, if it had to wait. */
export async function explainWaitOf(
  { store }: Runtime,
  run: ListedRun,
): Promise<string | undefined> {
  const times = timesOf(run);
  if (times === undefined) return undefined;
  const { scheduleUid } = run.row;
  const { dueAt, createdAt } = times;
  const [schedule] = await store.listSchedules({ uid: scheduleUid, limit: 1 });
  const of = { scheduleUid, outcome: "create", limit: AROUND } as const;
  const around = await Promise.all([
    store.listRuns({ ...of, until: dueAt - 1 }),
    store.listRuns({ ...of, since: dueAt + 1, until: createdAt }),
  ]);
  const state = schedule && stateOf(schedule);
  const delayed = { ...times, dueAt: dueAt + (state ? spreadOffsetMs(state) : 0) };
  return explainWait(delayed, {
    policy: state?.spec.concurrencyPolicy,
    others: around.flat().flatMap((other) => timesOf(other) ?? []),
    pause: await store.lastPause(),
  });
}

/** Nothing where the Job is no longer kept, or cannot be read. */
function timesOf({ row, job }: ListedRun): RunTimes | undefined {
  if (job === undefined) return undefined;
  const { id, createdAt } = job;
  const { attempts, firstStartedAt: startedAt, endedAt } = summaryOf(job);
  if (attempts === undefined) return undefined;
  return { id, dueAt: row.lastAt, createdAt, startedAt, endedAt };
}

/** When a run that somebody asked for began, if it had to wait for that. */
export function beginningOf(run: ListedRun): string {
  const { createdAt = 0, startedAt = 0, endedAt } = timesOf(run) ?? {};
  if (endedAt === undefined || startedAt < createdAt + MINUTE) return "";
  return `, begun at ${utc(startedAt)}`;
}

/** What became of a run; `works` are those that this process has, if it does the work itself. */
export function explainRun({ row, job }: ListedRun, works?: readonly string[]): string {
  if (job === undefined) {
    const { finalStatus = "is no longer kept" } = row;
    return finalStatus === "cancelled" ? "it was cancelled" : `it ${finalStatus}`;
  }
  let read: WorkState;
  try {
    read = readJob(job);
  } catch (error) {
    return `it is ${job.status}, and cannot be read here: ${(error as Error).message}`;
  }
  const { job: state, tasks } = read;
  const attempts = countAttempts(read);
  const last = [...tasks].reverse().find(({ finishedAt }) => finishedAt !== undefined);
  const reason = state.reason === "deadlineExceeded" ? undefined : last?.failureReason;
  const cause = explainFailure({ reason, message: last?.message });
  const said = cause === "" ? "" : `: ${cause}`;
  switch (state.status) {
    case "succeeded":
      return `it succeeded after ${attempts}`;
    case "failed": {
      const why = explainJobReason(state.reason ?? "backoffLimit");
      return `it failed after ${attempts}, because ${why}${said}`;
    }
    case "cancelled":
      return "it was cancelled";
    case "running":
      return `it has been running since ${utc(job.claimedAt ?? state.updatedAt)}`;
    case "pending": {
      if (isBlocked(job)) return "it waits for the other runs of its schedule to finish";
      const isKnown = works === undefined || works.includes(job.work);
      const why = isKnown ? "" : `: this process has no handler for ${job.work}`;
      const attempt = currentTask(read).restartCount + 1;
      return attempt > 1 ? `it waits for attempt ${attempt}${said}` : `it waits${why}`;
    }
  }
}
