import { randomUUID } from "node:crypto";
import { explainReason, type OutcomeReason, parseScheduleState } from "@mesh/concurrency";
import { explainFailure, explainJobReason, type JobState } from "@mesh/jobs";
import { explainNoRetry } from "@mesh/jobs/internal";
import { type Columns, keyText } from "@mesh/scheduler/control-plane";
import { readStored } from "../db/json.ts";
import { fromRow, selectList } from "../db/rows.ts";
import { HAPPENING } from "../db/tables.ts";
import { errorLine, lastLines, SEARCHED_CHARACTERS } from "../jobs/error-line.ts";
import { runFailureReason } from "../jobs/failure-reasons.ts";
import { outputTails } from "../jobs/logs.ts";
import type { Fleet } from "../model/fleet.ts";
import { jobView, originOf } from "../model/job-views.ts";
import type { Notice } from "../model/notice.ts";
import { type Alert, alertOf, becauseOf, type Step, stepOf } from "../problems/alert-rule.ts";
import { findStepRun, isLost, stepFailure } from "../problems/containers.ts";
import { kindsEndedBy } from "../problems/recoveries.ts";
import { jobValues, redact } from "../problems/redact.ts";
import { linkTo } from "./links.ts";

/** A row of the outbox; most are written by triggers. */
interface Happening {
  readonly id: number;
  /** What it is about: a schedule, a step, the other Jobs of a namespace, or a problem's key. */
  readonly scheduleUid: string;
  readonly kind: "failed" | "succeeded" | "skip" | "expire" | "overdue" | "job-failed" | "problem";
  /** The notice of a problem, as JSON. */
  readonly notice?: string | undefined;
  /** For a step, the key in `container_runs`. */
  readonly jobId?: string | undefined;
  readonly firstAt?: number | undefined;
  readonly lastAt?: number | undefined;
  readonly count?: number | undefined;
  readonly reason?: string | undefined;
  readonly namespace: string;
  readonly schedule: string;
  readonly state: string;
}

const ID: Columns = [["id", "id", "text"]];
const COLUMNS: Columns = [
  ...HAPPENING,
  ["notice", "notice", "text"],
  ["namespace", "namespace", "text"],
];
const PAGE = 200;

/** Reads the next page of the outbox, with the ids to delete. */
export async function readHappenings(fleet: Fleet) {
  const { database, scheduler } = fleet;
  const text = `select ${selectList(COLUMNS)} from ${database.table("happenings")} h
    order by id limit ${PAGE}`;
  const rows = (await database.exec(text, [])).map((row) => fromRow<Happening>(COLUMNS, row));
  const schedules = await scheduler.schedules.load(rows.map((row) => row.scheduleUid));
  const all = rows.map((row) => {
    const schedule = schedules.get(row.scheduleUid);
    if (schedule === undefined) return row;
    return {
      ...row,
      namespace: schedule.namespace,
      schedule: schedule.name,
      state: schedule.state,
    };
  });
  const notices: QueuedNotice[] = [];
  const ofRuns = await runAlerts(fleet, all);
  for (const one of all) {
    const alert = ofRuns.get(one) ?? (await otherAlert(fleet, one));
    if (alert === undefined) continue;
    const link = linkTo(fleet.settings.publicUrl, alert);
    const notice = { id: randomUUID(), ...link, ...alert };
    notices.push({
      row: String(one.id),
      scheduleUid: one.scheduleUid,
      notice,
      ends: kindsEndedBy(alert, one.scheduleUid, { hasSucceeded: one.kind === "succeeded" }),
    });
  }
  return {
    isMore: rows.length === PAGE,
    ids: { columns: ID, items: all.map(({ id }) => ({ id: String(id) })) },
    notices,
  };
}

/** A notice with the row that it was made of. */
export interface QueuedNotice {
  readonly row: string;
  readonly scheduleUid: string;
  readonly notice: Notice;
  /** For a recovery, the kinds of failure that it can end. Their receivers get it too. */
  readonly ends: readonly Notice["type"][];
}

/** The alerts about finished Jobs. */
async function runAlerts(
  fleet: Fleet,
  happenings: readonly Happening[],
): Promise<ReadonlyMap<Happening, Alert>> {
  const ofRuns = happenings.filter(({ namespace, jobId }) => namespace && jobId !== undefined);
  const keys = ofRuns.map(({ namespace, jobId }) => ({ namespace, id: jobId as string }));
  const found = await fleet.scheduler.jobs.load(keys);
  const jobs = new Map(found.map((job) => [keyText(job), job]));
  const views = new Map(found.map((job) => [keyText(job), jobView(job).state]));
  const taskIds = [...views.values()].flatMap(({ tasks }) => tasks.at(-1)?.id ?? []);
  const tails = await outputTails(fleet, taskIds, SEARCHED_CHARACTERS);
  const alerts = new Map<Happening, Alert>();
  for (const one of ofRuns) {
    const { kind, namespace, jobId: run = "" } = one;
    const key = keyText({ namespace, id: run });
    const job = jobs.get(key);
    const state = views.get(key);
    const task = state?.tasks.at(-1);
    const output = tails.get(task?.id ?? "");
    const at = job && originOf(job)?.occurrenceAt;
    // A Job that was removed has no page.
    const link = linkTo(fleet.settings.publicUrl, { ...one, run: job?.id });
    const common = { ...link, ...(at ? { occurrence: new Date(at).toISOString() } : {}) };
    if (kind === "succeeded") {
      alerts.set(one, { ...alertOf(one, { kind, run }), ...common });
      continue;
    }
    const failure = await (state ? failureOf(fleet, state, output) : removedFailure(fleet, one));
    const message = `Job ${namespace}/${run} has failed${becauseOf(failure.reason)}`;
    const alert =
      kind === "job-failed"
        ? { type: kind, message, namespace, schedule: "", run }
        : alertOf(one, { kind: "failed", run, reason: failure.reason });
    alerts.set(one, { ...alert, ...common, ...failure });
  }
  return alerts;
}

type Failure = Pick<Notice, "reason" | "output">;

async function failureOf(fleet: Fleet, state: JobState, output?: string): Promise<Failure> {
  const { job, tasks } = state;
  const { values, isComplete } = await jobValues(fleet, state);
  const { failureReason, exitCode, message = "" } = tasks.at(-1) ?? {};
  const cause = explainFailure({
    reason: failureReason,
    exitCode,
    message: redact(message, values),
  });
  const printed = output !== undefined && isComplete ? redact(output, values) : undefined;
  // After the Job's own deadline, the exit code only shows how the container was stopped.
  const parts = [
    explainNoRetry(state),
    job.reason !== "deadlineExceeded" && cause,
    // Where Mesh knows the reason, such as the memory limit, the output does not.
    job.reason !== "deadlineExceeded" && !failureReason && errorLine(printed ?? ""),
  ];
  return {
    reason: parts.filter(Boolean).join(": ") || undefined,
    output: printed === undefined ? undefined : lastLines(printed),
  };
}

async function removedFailure(fleet: Fleet, run: Happening): Promise<Failure> {
  const reason = await runFailureReason(fleet, run);
  return { reason: reason && explainJobReason(reason) };
}

/** The alert of any other row, if it has one. The scan for problems notifies of skips. */
async function otherAlert(fleet: Fleet, one: Happening): Promise<Alert | undefined> {
  const { kind, scheduleUid: uid, notice, lastAt = 0, reason, count = 1 } = one;
  if (notice !== undefined) return JSON.parse(notice) as Alert;
  const step = stepOf(uid);
  if (step !== undefined) return stepAlert(fleet, step, one);
  // A schedule that was removed altogether concerns nobody any more.
  if (one.namespace === undefined) return undefined;
  if (kind === "overdue") {
    return alertOf(one, { kind, at: lastAt, reason: reason ?? "no server has evaluated it" });
  }
  if (kind !== "expire" || reason === "excluded") return undefined;
  if (await fleet.scheduler.monitoring.wasMerged({ uid, state: one.state }, lastAt)) return;
  const why =
    (await whyUnstarted(fleet, one)) ?? explainReason(reason as OutcomeReason, specOf(one));
  return alertOf(one, { kind: "missed", count, lastAt, reason: why });
}

async function stepAlert(fleet: Fleet, step: Step, one: Happening): Promise<Alert | undefined> {
  const found = await findStepRun(fleet, step, one.jobId ?? "");
  if (found === undefined) return undefined;
  const { host, record } = found;
  if (record.outcome === "missed") {
    return isLost(record) ? alertOf(step, { ...record, kind: "missed" }) : undefined;
  }
  // A late report may have replaced the failure that was assumed for the run.
  if (record.outcome !== one.kind) return undefined;
  const [run, occurrence] = [record.runId, new Date(record.occurrenceAt).toISOString()];
  if (record.outcome !== "failed")
    return { ...alertOf(step, { kind: "succeeded", run }), occurrence };
  const { reason, output } = await stepFailure(fleet, host, step, record);
  return { ...alertOf(step, { kind: "failed", run, reason }), occurrence, output };
}

/** An expired occurrence has a Job if no node started its run in time, and the Job says why. */
async function whyUnstarted(fleet: Fleet, one: Happening): Promise<string | undefined> {
  if (one.reason !== "deadline") return undefined;
  const { scheduleUid, lastAt: until } = one;
  const filter = { scheduleUid, origin: "schedule", until, limit: 1 };
  const [run] = await fleet.scheduler.schedules.runs(filter);
  return run?.job && (await failureOf(fleet, jobView(run.job).state)).reason;
}

function specOf({ state }: Happening) {
  try {
    return parseScheduleState(readStored(state, undefined)).spec;
  } catch {
    return undefined;
  }
}
