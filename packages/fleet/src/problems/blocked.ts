import { explainReason, parseScheduleState } from "@mesh/concurrency";
import { timetable } from "@mesh/cron";
import {
  type BlockedSchedule,
  isActive,
  keyText,
  type StoredJob,
} from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";
import { GRACE_MS, type Problem, since } from "./problem.ts";

/** So many skipped occurrences in a row are notified as they are recorded. */
export const NOTIFIED_SKIPS = 3;
/** A nightly schedule must not wait days for its third skip. */
const SKIP_NOTICE_MS = 5 * 60_000;
const MAX_SCHEDULES = 1_000;

/** The first occurrence that did not start, and the notification that is due for it. */
interface Blockage {
  readonly at: number;
  readonly notice: Problem["notice"];
}

export const blockedKey = (scheduleUid: string): string => `blocked:${scheduleUid}`;

/** Schedules that hold or skip occurrences because of a run that is still active. */
export async function blockedSchedules(fleet: Fleet): Promise<readonly Problem[]> {
  const { scheduler } = fleet;
  const candidates = await scheduler.monitoring.blocked(MAX_SCHEDULES);
  if (candidates.length === 0) return [];
  const loaded = await scheduler.jobs.load(candidates.flatMap(runKeys));
  const jobs = new Map(loaded.map((job) => [keyText(job), job]));
  const problems: Problem[] = [];
  for (const schedule of candidates) {
    // A run that was asked to stop blocks until its node confirms that.
    const [run] = runKeys(schedule)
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

const runKeys = ({ namespace, runs }: BlockedSchedule) =>
  (JSON.parse(runs) as readonly string[]).map((id) => ({ namespace, id }));

function held({ scheduler }: Fleet, schedule: BlockedSchedule): Blockage | undefined {
  const { namespace, name, state, baseAt, waitsForRun } = schedule;
  if (!waitsForRun) return undefined;
  let at: number | undefined;
  try {
    const { spec } = parseScheduleState(JSON.parse(state));
    at = timetable(spec, { zones: scheduler.zones }).first(baseAt);
  } catch {
    // Its next decision reports an unreadable schedule, which must not hide other problems.
  }
  return at === undefined ? undefined : overdue(namespace, name, at);
}

/** Occurrences that were skipped, superseded or expired since the run was created. */
async function passedOver(
  { scheduler }: Fleet,
  { uid, namespace, name }: BlockedSchedule,
  run: StoredJob,
): Promise<Blockage | undefined> {
  const rows = await scheduler.monitoring.missed(uid, {
    after: run.createdAt,
    limit: NOTIFIED_SKIPS,
  });
  const [first] = rows;
  if (first === undefined) return undefined;
  const at = first.firstAt;
  if (first.outcome !== "skip") return overdue(namespace, name, at);
  const count = rows.reduce((sum, row) => sum + row.count, 0);
  if (count >= NOTIFIED_SKIPS || at > scheduler.now() - SKIP_NOTICE_MS)
    return { at, notice: undefined };
  const occurrence = new Date(at).toISOString();
  const reason = explainReason("activeRun");
  const message = `CronJob ${namespace}/${name} was skipped at ${occurrence}, because ${reason}`;
  return { at, notice: { type: "missed", message, occurrence, reason } };
}

function overdue(namespace: string, name: string, at: number): Blockage {
  const occurrence = new Date(at).toISOString();
  const reason = explainReason("activeRun");
  const message = `CronJob ${namespace}/${name} is overdue since ${occurrence}: ${reason}`;
  return { at, notice: { type: "overdue", message, occurrence, reason } };
}

function problemOf(schedule: BlockedSchedule, run: StoredJob, { at, notice }: Blockage): Problem {
  return {
    key: blockedKey(schedule.uid),
    attention: {
      kind: "problem",
      condition: "blocked",
      namespace: schedule.namespace,
      schedule: schedule.name,
      work: "",
      jobId: isStopping(run) ? undefined : run.id,
      node: run.worker,
      message: `its run ${run.id} ${stateText(run)}`,
      ...since(at),
    },
    notice,
  };
}

/** Such a run may have been deleted, and cancelling it changes nothing. */
const isStopping = ({ status }: StoredJob): boolean => status !== "pending" && status !== "running";

function stateText(run: StoredJob): string {
  if (isStopping(run)) return `has not stopped on node ${run.worker}`;
  return run.status === "running" ? `is still running on node ${run.worker}` : "has not started";
}
