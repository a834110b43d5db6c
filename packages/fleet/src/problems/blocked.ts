import { explainReason, parseScheduleState } from "@mesh/concurrency";
import { nextOccurrence, parseCron } from "@mesh/cron";
import { type JobRecord, keyText } from "@mesh/scheduler/engine";
import type { Fleet } from "../fleet.ts";
import { GRACE_MS, type Problem, since } from "./problem.ts";

/** So many skipped occurrences in a row are notified as they are recorded. */
export const NOTIFIED_SKIPS = 3;
/** A nightly schedule must not wait days for its third skip. */
const SKIP_NOTICE_MS = 5 * 60_000;
const MAX_SCHEDULES = 1_000;
const BLOCKING_POLICIES = ["Forbid", "Queue", "Skip", "Supersede"];

const hasPolicy = (policy: string): string => `state like '%"concurrencyPolicy":"${policy}"%'`;

interface Candidate {
  readonly uid: string;
  readonly namespace: string;
  readonly name: string;
  readonly state: string;
  readonly runs: string;
  readonly baseAt: number;
  readonly isHeld: boolean | number;
}

/** The first occurrence that did not start, and the notification that is due for it. */
interface Blockage {
  readonly at: number;
  readonly notice: Problem["notice"];
}

export const blockedKey = (scheduleUid: string): string => `blocked:${scheduleUid}`;

/** Schedules that hold or skip occurrences because of a run that is still active. */
export async function blockedSchedules(fleet: Fleet): Promise<readonly Problem[]> {
  const { database, store } = fleet;
  const text = `select uid, namespace, name, state, runs, base_at as "baseAt",
      waits_for_run as "isHeld"
    from ${database.table("schedules")} s
    where deleted_at is null and problem is null and state not like '%"suspended":true%'
      and (${BLOCKING_POLICIES.map(hasPolicy).join(" or ")})
      and (waits_for_run or exists (select 1 from ${database.table("ledger")} l
        where l.schedule_uid = s.uid and l.last_at = s.base_at and l.outcome <> 'create'))
    order by base_at limit ${MAX_SCHEDULES}`;
  const candidates = (await database.run(text, [])) as unknown as readonly Candidate[];
  if (candidates.length === 0) return [];
  const loaded = await store.loadJobs(candidates.flatMap(runKeys));
  const jobs = new Map(loaded.map((job) => [keyText(job), job]));
  const problems: Problem[] = [];
  for (const schedule of candidates) {
    // A run that was asked to stop blocks until its node confirms that; it has `dueAt` until then.
    const [run] = runKeys(schedule)
      .flatMap((key) => jobs.get(keyText(key)) ?? [])
      .filter(({ dueAt }) => dueAt !== undefined)
      .sort((a, b) => a.createdAt - b.createdAt);
    if (run === undefined) continue;
    const blockage = (await passedOver(fleet, schedule, run)) ?? held(fleet, schedule);
    if (blockage === undefined || blockage.at > store.now() - GRACE_MS) continue;
    problems.push(problemOf(schedule, run, blockage));
  }
  return problems;
}

const runKeys = ({ namespace, runs }: Candidate) =>
  (JSON.parse(runs) as readonly string[]).map((id) => ({ namespace, id }));

function held({ runtime }: Fleet, schedule: Candidate): Blockage | undefined {
  const { namespace, name, state, baseAt, isHeld } = schedule;
  if (!isHeld) return undefined;
  let at: number | undefined;
  try {
    const { spec } = parseScheduleState(JSON.parse(state));
    const options = { timeZone: spec.timezone, dst: spec.dst, zones: runtime.zones };
    at = nextOccurrence(parseCron(spec.schedule), baseAt, options);
  } catch {
    // Its next decision reports an unreadable schedule, which must not hide other problems.
  }
  return at === undefined ? undefined : overdue(namespace, name, at);
}

/** Occurrences that were skipped, superseded or expired since the run was created. */
async function passedOver(
  { database, store }: Fleet,
  { uid, namespace, name }: Candidate,
  run: JobRecord,
): Promise<Blockage | undefined> {
  const text = `select first_at as at, count, outcome from ${database.table("ledger")}
    where schedule_uid = $1 and last_at > $2
      and (outcome in ('skip', 'supersede') or reason in ('missed', 'deadline'))
    order by last_at limit ${NOTIFIED_SKIPS}`;
  const rows = await database.run(text, [uid, run.createdAt]);
  const [first] = rows;
  if (first === undefined) return undefined;
  const at = first.at as number;
  if (first.outcome !== "skip") return overdue(namespace, name, at);
  const count = rows.reduce((sum, row) => sum + (row.count as number), 0);
  if (count >= NOTIFIED_SKIPS || at > store.now() - SKIP_NOTICE_MS)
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

function problemOf(schedule: Candidate, run: JobRecord, { at, notice }: Blockage): Problem {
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
const isStopping = ({ status }: JobRecord): boolean => status !== "pending" && status !== "running";

function stateText(run: JobRecord): string {
  if (isStopping(run)) return `has not stopped on node ${run.worker}`;
  return run.status === "running" ? `is still running on node ${run.worker}` : "has not started";
}
