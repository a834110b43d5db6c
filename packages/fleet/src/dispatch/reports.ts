import { explainJobReason, isTerminalTask, parseJobEvent } from "@mesh/jobs";
import type {
  Report,
  ReportsAnswer,
  ReportsRequest,
  RunOnceRecord,
  RunRecord,
} from "@mesh/protocol";
import {
  isActive,
  type JobTransition,
  keyText,
  readJob,
  type StoredJob,
  type TransitionResult,
} from "@mesh/scheduler/control-plane";
import { insertRows, unqualified } from "../db/rows.ts";
import { CONTAINER_RUN } from "../db/tables.ts";
import { storeReportedOutput } from "../jobs/logs.ts";
import { maskReports } from "../masking/run-masks.ts";
import type { Fleet } from "../model/fleet.ts";
import { jobIdOf, parseTaskId } from "../model/job-ids.ts";
import { demandOf } from "../model/job-spec.ts";
import { jobEvent } from "../model/job-views.ts";
import { requireOwnAgent } from "../nodes/agents.ts";
import { deadlinesUntil } from "../nodes/deadlines.ts";
import { resumeLostTasks } from "../nodes/lost-tasks.ts";
import { nodeEvent } from "../nodes/registry.ts";
import { consideringRestore } from "../nodes/restored-jobs.ts";
import { noteClaimData } from "../resources/claims.ts";
import { jobsOfTasks } from "../resources/job-lookup.ts";

type TaskReport = Extract<Report, { kind: "task" }>;
type ContainerReport = Exclude<Report, TaskReport>;

/**
 * Commits a batch of reports and acknowledges all of them. Duplicate and late reports change
 * nothing, so resending them would not help.
 */
export async function acceptReports(fleet: Fleet, request: ReportsRequest): Promise<ReportsAnswer> {
  const { node } = request;
  await requireOwnAgent(fleet, request);
  const reports = await maskReports(fleet, request.reports);
  const tasks = reports.filter((report) => report.kind === "task");
  const containers = reports.filter((report) => report.kind !== "task");
  // A reader that sees a run's end must already see whether more output follows.
  await storeReportedOutput(fleet, request);
  if (tasks.length > 0) await acceptTaskReports(fleet, node, tasks);
  if (containers.length > 0) await acceptContainerReports(fleet, node, containers);
  return { acknowledged: reports.map(({ id }) => id) };
}

/** How often a Job is read again if it was renamed or resumed after the previous read. */
const TRIES = 3;

async function acceptTaskReports(
  fleet: Fleet,
  node: string,
  reports: readonly TaskReport[],
): Promise<void> {
  let left = reports;
  for (let tries = 0; tries < TRIES && left.length > 0; tries += 1) {
    const wanted = await transitionsOf(fleet, node, left);
    for (const { report, transition } of wanted) {
      const { status, exitCode } = { exitCode: undefined, ...report.report };
      if (status !== "running" && exitCode === undefined) continue;
      const { namespace, work } = transition.record;
      await noteClaimData(fleet, { namespace, node }, demandOf(work).claims);
    }
    const all = wanted.flatMap(({ deadlines, transition }) => [...deadlines, transition]);
    const sent = await fleet.scheduler.jobs.transition(all);
    const ignored = new Set<string>();
    const missed = wanted.flatMap(({ report, transition }) => {
      const done = sent[all.indexOf(transition)];
      updateCache(fleet, transition.record, done?.record);
      if (done === undefined) return [report];
      if (done.wasIgnored && done.state.job.status === "failed") ignored.add(report.taskId);
      emitStopped(fleet, node, transition, done);
      return [];
    });
    // The server may have given up a task that its agent did not stop.
    for (const { taskId, report } of left)
      if (report.status === "failed" && report.reason === "nodeLost") ignored.delete(taskId);
    const resumed = await resumeLostTasks(fleet, node, [...ignored]);
    left = left.filter((report) => missed.includes(report) || resumed.includes(report.taskId));
  }
  // A task that has ended frees room for the Jobs that wait, on whichever server its node polls.
  if (reports.some(({ report }) => isTerminalTask(report.status))) {
    await fleet.database.notify("jobs");
  }
}

/** Emits an event when the container of a cancelled or timed-out Job stops, after the Job ended. */
function emitStopped(
  { feed }: Fleet,
  node: string,
  { record, event }: JobTransition,
  sent: TransitionResult,
): void {
  const isStop = event.type === "taskReported" && isTerminalTask(event.status);
  const { status, reason } = sent.state.job;
  const hadEnded = status === "cancelled" || reason === "deadlineExceeded";
  if (!isStop || !hadEnded || sent.wasIgnored) return;
  feed.emit(jobEvent(record, "attempt.stopped", `has stopped on node ${node}`, { node }));
}

interface ReportedTransition {
  readonly report: TaskReport;
  /** Applies the deadlines that had passed when the task ended. */
  readonly deadlines: readonly JobTransition[];
  readonly transition: JobTransition;
}

/** The reports as events of their Jobs. */
async function transitionsOf(fleet: Fleet, node: string, reports: readonly TaskReport[]) {
  const now = fleet.scheduler.now();
  const taskIds = reports.map(({ taskId }) => taskId);
  const jobs = await jobsOfTasks(fleet, node, taskIds);
  return reports.flatMap((report): readonly ReportedTransition[] => {
    const { taskId, report: taskReport, serverTime = now } = report;
    const at = Math.min(serverTime, now);
    const { job, index } = parseTaskId(taskId);
    const record = jobs.get(keyText(job));
    if (record === undefined) return [];
    try {
      const state = readJob(record);
      const task = state.tasks[index];
      if (task === undefined) return [];
      // A node may report only its own tasks. A restore fails those whose node it does not know.
      const isUnplaced = task.nodeId === undefined && task.failureReason === "unknown";
      if (task.nodeId !== node && !isUnplaced) return [];
      if (taskReport.status === "running" && task.startedAt === undefined) {
        const attempt = index + 1;
        const text = `runs on node ${node}${attempt === 1 ? "" : `, attempt ${attempt}`}`;
        fleet.feed.emit(jobEvent(record, "attempt.started", text, { node, attempt }));
      }
      // Agents give this reason only if the container has not started.
      const isNodeError = taskReport.status === "failed" && taskReport.reason === "engineError";
      const cause = isNodeError && task.startedAt === undefined ? { isWorkerError: true } : {};
      const reported = { type: "taskReported", taskId: task.id, at, ...taskReport, ...cause };
      const event = consideringRestore({ record, state }, parseJobEvent(reported));
      const endsAttempt = isTerminalTask(taskReport.status) && !isTerminalTask(task.actualStatus);
      const deadlines = endsAttempt ? deadlinesUntil({ record, state }, at) : [];
      return [{ report, deadlines, transition: { record, state, event } }];
    } catch {
      // Acknowledge it anyway, or the agent would resend it forever and block later reports.
      const text = `reports ${taskReport.status} of task ${taskId}, whose Job cannot be read`;
      fleet.feed.emit(nodeEvent(node, "node.report-unused", text));
      return [];
    }
  });
}

function updateCache({ placed }: Fleet, before: StoredJob, now: StoredJob | undefined): void {
  const key = keyText({ ...before, id: jobIdOf(before) });
  if (now === undefined || !isActive(now)) placed.delete(key);
  else if (placed.has(key)) placed.set(key, now);
}

/**
 * Stores reports about modules' containers. A run's end replaces its start, and a step's attempt
 * the one before.
 */
async function acceptContainerReports(
  { database, feed }: Fleet,
  node: string,
  reports: readonly ContainerReport[],
): Promise<void> {
  const table = database.table("container_runs");
  const name = unqualified(table);
  const text = `${insertRows(database, table, CONTAINER_RUN)}
    on conflict (node, module, container, key)
    do update set is_ended = excluded.is_ended, outcome = excluded.outcome,
      record = excluded.record, at = excluded.at
    where (not ${name}.is_ended and excluded.is_ended)
      or (excluded.key like 'step:%' and excluded.at > ${name}.at)
    returning key`;
  for (const report of reports.map(withCause)) {
    const { module, container, record } = report;
    const { output: _, ...details } = { output: undefined, ...record };
    const row = {
      node,
      module,
      container,
      ...identityOf(report),
      isEnded: record.outcome !== "started",
      outcome: record.outcome,
      record: JSON.stringify(record),
    };
    const changed = await database.exec(text, [{ columns: CONTAINER_RUN, items: [row] }]);
    if (changed.length === 0) continue;
    const isStep = report.kind === "runOnce";
    const predicate = isStep ? stepText(report.record) : runText(report.record);
    feed.emit({
      type: `${isStep ? "step" : "container"}.${record.outcome}`,
      subject: { kind: "container", name: `${module}/${container}` },
      message: `Container ${container} of module ${module} on node ${node} ${predicate}`,
      data: { node, module, container, ...details },
    });
  }
}

/**
 * Agents of every release give "it was missed" as the reason of a missed occurrence, which names no
 * cause. A step needs no server and waits for no run, so only the node itself can miss one.
 */
function withCause(report: ContainerReport): ContainerReport {
  if (report.kind !== "run" || report.record.outcome !== "missed") return report;
  if (!report.record.reason.startsWith("it was missed")) return report;
  const reason = "the node's agent was not running, or its clock jumped forward";
  return { ...report, record: { ...report.record, reason } };
}

/** A run is one row from start to end; a skip or a missed interval is one by its first instant. */
function identityOf(report: ContainerReport): { readonly key: string; readonly at: number } {
  const { kind, record } = report;
  if (kind === "runOnce") return { key: `step:${record.runId}`, at: record.finishedAt };
  switch (record.outcome) {
    case "skipped":
      return { key: `skipped:${record.occurrenceAt}`, at: record.occurrenceAt };
    case "missed":
      return { key: `missed:${record.firstAt}`, at: record.firstAt };
    default:
      return { key: `run:${record.runId}`, at: record.occurrenceAt };
  }
}

const minute = (at: number): string => `${new Date(at).toISOString().slice(0, 16)}Z`;

function runText(record: RunRecord): string {
  switch (record.outcome) {
    case "started":
      return `starts its run of ${minute(record.occurrenceAt)}`;
    case "succeeded":
      return `succeeded in its run of ${minute(record.occurrenceAt)}`;
    case "failed":
      return `failed in its run of ${minute(record.occurrenceAt)}${failureText(record)}`;
    case "cancelled":
      return `was cancelled in its run of ${minute(record.occurrenceAt)}`;
    case "skipped": {
      const active = record.activeRunId === undefined ? "" : ` (${record.activeRunId} still runs)`;
      return `skips ${minute(record.occurrenceAt)}: ${record.reason}${active}`;
    }
    case "missed": {
      const { firstAt, lastAt, count, countIsExact, reason } = record;
      const many = `${countIsExact ? "" : "more than "}${count} occurrences`;
      const span = `${many} from ${minute(firstAt)} to ${minute(lastAt)}`;
      const one = `the occurrence of ${minute(firstAt)}`;
      return `missed ${count === 1 && countIsExact ? one : span}: ${reason}`;
    }
  }
}

function stepText(record: RunOnceRecord): string {
  if (record.outcome === "succeeded") return "succeeded as a run-once step";
  return `failed as a run-once step${failureText(record)}`;
}

function failureText(record: Pick<RunOnceRecord, "exitCode" | "reason" | "message">): string {
  const { exitCode, reason, message } = record;
  const code = exitCode === undefined || reason !== undefined ? "" : ` with code ${exitCode}`;
  const why = reason === undefined ? "" : ` (${explainJobReason(reason)})`;
  return `${code}${why}${message === undefined ? "" : `: ${message}`}`;
}
