import { explainReason, parseScheduleState } from "@mesh/concurrency";
import { timesOf } from "@mesh/concurrency/internal";
import {
  type BlockedSchedule,
  isActive,
  keyText,
  overrunOf,
  runKeysOf,
  type StoredJob,
} from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";
import { stateOf } from "../resources/job-lookup.ts";
import { alertOf, areSkipsNotified, type Incident, NOTIFIED_SKIPS } from "./alert-rule.ts";
import { laggingSchedules, paceKey } from "./pace.ts";
import { GRACE_MS, type Problem, since } from "./problem.ts";

const MAX_SCHEDULES = 1_000;

/** `overrunAt` allows every run at least this long. */
const MIN_OVERRUN_MS = 5 * 60_000;

type Schedule = Pick<BlockedSchedule, "uid" | "namespace" | "name" | "state"> & {
  readonly blockedBy?: string | undefined;
};

/** Since when a run is in the way, and the incident, once that is due for a notification. */
interface Blockage {
  readonly at: number;
  readonly incident: Incident | undefined;
  /** Continues the problem's message. */
  readonly detail?: string;
}

export const blockedKey = (scheduleUid: string): string => `blocked:${scheduleUid}`;

/** The `recoveryKey` of a blocked schedule or step. */
export const blockingKey = (uid: string, runId: string): string => `blocking:${uid}/${runId}`;

/** The uid and the run in a `blockingKey`. */
export function blockingRunOf(key: string): Readonly<Record<"uid" | "id", string>> | undefined {
  const [, uid, id] = /^blocking:(.+)\/(.+)$/.exec(key) ?? [];
  return uid === undefined || id === undefined ? undefined : { uid, id };
}

/**
 * Schedules that do not keep up, and those with a run that takes too long. Each of the latter is
 * one problem, about its oldest run.
 */
export async function blockedSchedules(fleet: Fleet): Promise<readonly Problem[]> {
  const lagging = await laggingSchedules(fleet);
  const laggingKeys = new Set(lagging.map(({ key }) => key));
  const problems = [...(await overrunning(fleet)), ...(await holding(fleet, laggingKeys))];
  return [...lagging, ...new Map(problems.map((problem) => [problem.key, problem])).values()];
}

/** Schedules with a run that is active long after its successor was due, under any policy. */
async function overrunning(fleet: Fleet): Promise<readonly Problem[]> {
  const { scheduler } = fleet;
  const createdBy = scheduler.now() - MIN_OVERRUN_MS;
  const candidates = await scheduler.monitoring.oldestRuns({ createdBy, limit: MAX_SCHEDULES });
  const keys = candidates.map(({ namespace, jobId: id }) => ({ namespace, id }));
  const jobs = new Map((await scheduler.jobs.load(keys)).map((job) => [keyText(job), job]));
  return candidates.flatMap((schedule) => {
    const run = jobs.get(keyText({ namespace: schedule.namespace, id: schedule.jobId }));
    if (run === undefined || !isActive(run)) return [];
    const blockage = overrun(fleet, schedule, run);
    return blockage === undefined ? [] : [problemOf(schedule, run, blockage)];
  });
}

function overrun({ scheduler }: Fleet, schedule: Schedule, run: StoredJob): Blockage | undefined {
  const found = overrunOf(schedule, run, scheduler.zones);
  if (found === undefined || found.at > scheduler.now()) return undefined;
  const detail = `, long after its start at ${new Date(found.startedAt).toISOString()}`;
  const reason = `its run ${run.id} ${stateText(run)}${detail}`;
  return { at: found.at, detail, incident: { kind: "overrun", reason } };
}

/** Schedules that hold or skip occurrences because of an active run, unless they lag anyway. */
async function holding(
  fleet: Fleet,
  laggingKeys: ReadonlySet<string>,
): Promise<readonly Problem[]> {
  const { scheduler } = fleet;
  const blocked = await scheduler.monitoring.blocked(MAX_SCHEDULES);
  const candidates = blocked.filter(({ uid }) => !laggingKeys.has(paceKey(uid)));
  if (candidates.length === 0) return [];
  const loaded = await scheduler.jobs.load(candidates.flatMap(runKeysOf));
  const jobs = new Map(loaded.map((job) => [keyText(job), job]));
  const problems: Problem[] = [];
  for (const schedule of candidates) {
    // A run that was asked to stop blocks until its node confirms that.
    const [run] = runKeysOf(schedule)
      .flatMap((key) => jobs.get(keyText(key)) ?? [])
      .filter(isActive)
      .sort((a, b) => a.createdAt - b.createdAt);
    if (run === undefined) continue;
    const blockage = (await passedOver(fleet, schedule, run)) ?? held(fleet, schedule);
    if (blockage === undefined || blockage.at > scheduler.now() - GRACE_MS) continue;
    problems.push(problemOf(schedule, run, blockage));
  }
  return problems;
}

function held({ scheduler }: Fleet, schedule: BlockedSchedule): Blockage | undefined {
  const { state, baseAt, waitsForRun } = schedule;
  if (!waitsForRun) return undefined;
  let at: number | undefined;
  try {
    at = timesOf(parseScheduleState(JSON.parse(state)), scheduler.zones).first(baseAt);
  } catch {
    // Its next decision reports an unreadable schedule, which must not hide other problems.
  }
  return at === undefined ? undefined : overdue(at);
}

/** Occurrences that were skipped, superseded or expired since the run was created. */
async function passedOver(
  { scheduler }: Fleet,
  { uid }: BlockedSchedule,
  run: StoredJob,
): Promise<Blockage | undefined> {
  const rows = await scheduler.monitoring.missed(uid, {
    after: run.createdAt,
    limit: NOTIFIED_SKIPS,
  });
  const [first, last] = [rows[0], rows.at(-1)];
  if (first === undefined || last === undefined) return undefined;
  const at = first.firstAt;
  if (first.outcome !== "skip") return overdue(at);
  const count = rows.reduce((sum, row) => sum + row.count, 0);
  const skips = { kind: "skipped", count, firstAt: at, lastAt: last.lastAt } as const;
  return { at, incident: areSkipsNotified(skips, scheduler.now()) ? skips : undefined };
}

const overdue = (at: number): Blockage => ({
  at,
  incident: { kind: "overdue", at, reason: explainReason("activeRun") },
});

function problemOf(schedule: Schedule, run: StoredJob, blockage: Blockage): Problem {
  const { at, incident, detail = "" } = blockage;
  const { uid, namespace, name } = schedule;
  const notice = incident && alertOf({ namespace, schedule: name }, incident);
  return {
    key: blockedKey(uid),
    recoveryKey: notice && blockingKey(uid, run.id),
    attention: {
      kind: "problem",
      condition: "blocked",
      namespace,
      schedule: name,
      work: "",
      jobId: isStopping(run) ? undefined : run.id,
      node: run.worker,
      message: `its run ${run.id} ${stateText(run)}${detail}`,
      ...since(at),
    },
    notice,
  };
}

/** Such a run may have been deleted, and cancelling it changes nothing. */
const isStopping = ({ status }: StoredJob): boolean => status !== "pending" && status !== "running";

function stateText(run: StoredJob): string {
  if (isStopping(run)) return `has not stopped on node ${run.worker}`;
  if (run.status === "running") return `is still running on node ${run.worker}`;
  const hasRun = stateOf(run)?.tasks.some(({ startedAt }) => startedAt !== undefined);
  return hasRun ? "is still being retried" : "has not started";
}
