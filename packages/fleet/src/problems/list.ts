import { explainJobReason } from "@mesh/jobs";
import type { NodeStatus } from "@mesh/protocol";
import type { Naming, StoredJob } from "@mesh/scheduler/control-plane";
import type { Attention } from "@mesh/views";
import { readStored } from "../db/json.ts";
import type { NodeRecord } from "../db/tables.ts";
import { errorLine, SEARCHED_CHARACTERS } from "../jobs/error-line.ts";
import { runFailureReason } from "../jobs/failure-reasons.ts";
import { outputTails } from "../jobs/logs.ts";
import type { Fleet } from "../model/fleet.ts";
import { jobIdOf, parseTaskId, taskIdOf } from "../model/job-ids.ts";
import { jobView } from "../model/job-views.ts";
import { secondAgentOf } from "../nodes/agents.ts";
import { listNodes, silentNodes } from "../nodes/registry.ts";
import { whyWaiting } from "../placement/unschedulable.ts";
import { loadJobs, stateOf } from "../resources/job-lookup.ts";
import { nodeAhead } from "./ahead.ts";
import { blockedSchedules } from "./blocked.ts";
import { containerProblems } from "./containers.ts";
import { overdueSchedules } from "./overdue.ts";
import { type Problem, since } from "./problem.ts";
import { jobValues, moduleValues, redact } from "./redact.ts";
import { undeliveredProblems } from "./undelivered.ts";
import { waitingProblems } from "./waiting.ts";

/** Everything that needs attention, exactly as `mesh status` and the dashboard receive it. */
export async function listProblems(
  fleet: Fleet,
  options = { isFresh: false },
): Promise<readonly Attention[]> {
  return [
    ...(await attentionOf(fleet)),
    ...(await fleet.scheduler.dashboard.attention(namingOf(fleet), options)),
  ];
}

/** How the scheduler's views name a fleet's Jobs and find their output. */
export const namingOf = (fleet: Fleet): Naming => ({
  // One unreadable Job must not hide the problems of the others.
  workOf: (record) =>
    readStored<{ input?: { image?: string } }>(record.spec, {})?.input?.image ?? "",
  attemptId: (record, taskId) => taskIdOf(record, jobIdOf(record), taskId),
  lastLine: (run) => readErrorLine(fleet, run),
  lostNodes: () => silentNodes(fleet),
  whyUnplaced: (works) => whyWaiting(fleet, works),
});

/** The line of an attempt's output that most likely says why it failed, without its secrets. */
async function readErrorLine(fleet: Fleet, taskId: string): Promise<string | undefined> {
  const output = (await outputTails(fleet, [taskId], SEARCHED_CHARACTERS)).get(taskId);
  if (output === undefined) return undefined;
  const [job] = (await loadJobs(fleet, [parseTaskId(taskId).job])).values();
  if (job === undefined || stateOf(job) === undefined) return undefined;
  const { values, isComplete } = await jobValues(fleet, jobView(job).state);
  return isComplete ? errorLine(redact(output, values)) : undefined;
}

/** The part of the list that the scheduler does not supply. */
export async function attentionOf(fleet: Fleet): Promise<readonly Attention[]> {
  const problems = [...(await findProblems(fleet)), ...(await ledgerFailures(fleet))];
  return problems.map(({ attention }) => attention);
}

/** The conditions that hold now, each with its notification. */
export async function findProblems(fleet: Fleet): Promise<readonly Problem[]> {
  const nodes = await listNodes(fleet);
  return [
    ...(await waitingProblems(fleet)),
    ...nodes.flatMap((node) => (node.isReady ? unhealthyNode(node) : [silentNode(node)])),
    ...nodes.flatMap((node) => duplicatedNode(node, fleet.scheduler.now())),
    ...(await blockedSchedules(fleet)),
    ...(await overdueSchedules(fleet)),
    ...(await moduleProblems(fleet, nodes)),
    ...nodes.flatMap(nodeAhead),
    ...(await containerProblems(fleet, nodes)),
    ...(await undeliveredProblems(fleet)),
  ];
}

function silentNode({ name: node, isLost, seenAt }: NodeRecord): Problem {
  const condition = isLost ? "lost" : "unreachable";
  const message = isLost
    ? "no heartbeat within the disconnect tolerance; if it is gone, remove it to release its tasks"
    : "no heartbeat: it gets no new tasks, and its current tasks keep running";
  return {
    // A heartbeat in between makes it another outage.
    key: `${condition}:${node}:${seenAt}`,
    attention: {
      kind: "node",
      condition,
      namespace: "",
      work: node,
      node,
      message,
      ...since(seenAt),
    },
    notice: { type: `node-${condition}`, message: `Node ${node} is ${condition}: ${message}` },
  };
}

function unhealthyNode(record: NodeRecord): readonly Problem[] {
  const { name: node, unhealthy: message, unhealthyAt = 0 } = record;
  if (message === undefined) return [];
  const subject = { kind: "node", namespace: "", work: node, node } as const;
  return [
    {
      key: `unhealthy:${node}`,
      attention: { ...subject, condition: "unhealthy", message, ...since(unhealthyAt) },
      notice: { type: "node-unhealthy", message: `Node ${node} is unhealthy: ${message}` },
    },
  ];
}

function duplicatedNode(record: NodeRecord, now: number): readonly Problem[] {
  const second = secondAgentOf(record, now);
  if (second === undefined) return [];
  const { name: node } = record;
  const from = second.address === undefined ? "" : ` from ${second.address}`;
  const message = second.isDuplicate
    ? `a second agent${from} uses its name, and is refused; ` +
      "give a cloned machine a node name, a token and a data folder of its own"
    : `a new agent${from} is refused until the runs of the silent previous one count as lost`;
  const subject = { kind: "node", namespace: "", work: node, node } as const;
  return [
    {
      key: `duplicated:${node}`,
      attention: { ...subject, condition: "duplicated", message, ...since(second.firstAt) },
      notice: { type: "node-duplicated", message: `Node ${node} has two agents: ${message}` },
    },
  ];
}

async function moduleProblems(
  fleet: Fleet,
  nodes: readonly NodeRecord[],
): Promise<readonly Problem[]> {
  const found: Problem[] = [];
  for (const record of nodes) {
    const { name: node, status, seenAt } = record;
    const { problems = [] } = readStored<Partial<NodeStatus>>(status, {});
    for (const { module, message: reported } of problems) {
      const values = await moduleValues(fleet, record, module);
      const message = `Module ${module}: ${redact(reported, values)}`;
      const subject = { kind: "node", namespace: "", work: node, node, module } as const;
      found.push({
        key: `module:${node}/${module}`,
        attention: { ...subject, message, ...since(seenAt) },
        notice: { type: "module-failed", message: `Node ${node} has a problem. ${message}` },
      });
    }
  }
  return found;
}

const MAX_SCHEDULES = 1_000;

/**
 * Schedules whose last run failed, from the ledger, where the scheduler does not list its Job: age,
 * a short TTL, a history limit or a flood of newer failures must hide none. Each was notified when
 * it happened.
 */
export async function ledgerFailures(fleet: Fleet): Promise<readonly Problem[]> {
  const rows = await fleet.scheduler.monitoring.unlistedFailures({
    since: 0,
    limit: MAX_SCHEDULES,
    lastSuccessesSql: `select schedule_uid, at from ${fleet.database.table("last_successes")}`,
  });
  const problems: Problem[] = [];
  for (const row of new Map(rows.map((one) => [one.scheduleUid, one])).values()) {
    const { scheduleUid, namespace, schedule, at, exitCode } = row;
    const [job] = await fleet.scheduler.jobs.load([{ namespace, id: row.jobId }]);
    const reason = await runFailureReason(fleet, row, job);
    const cause =
      reason === undefined
        ? { exitCode: exitCode ?? undefined, message: "" }
        : { message: explainJobReason(reason) };
    const details = job && (await detailsOf(fleet, job, cause.message));
    const subject = { kind: "failed", namespace, schedule, work: "" } as const;
    problems.push({
      key: `failed:${scheduleUid}`,
      attention: { ...subject, ...cause, ...details, ...since(at) },
    });
  }
  return problems;
}

/** What a failed run's Job adds to its ledger row, as in the scheduler's list. */
async function detailsOf(
  fleet: Fleet,
  job: StoredJob,
  reason: string,
): Promise<Pick<Attention, "work" | "jobId" | "jobIds" | "attempts" | "message">> {
  const { tasks } = jobView(job).state;
  const last = tasks.at(-1);
  const detail = last && (last.message ?? (await readErrorLine(fleet, last.id)));
  return {
    work: namingOf(fleet).workOf(job),
    jobId: job.id,
    jobIds: [job.id],
    attempts: tasks.filter(({ startedAt }) => startedAt !== undefined).length,
    message: [reason, detail].filter(Boolean).join(": "),
  };
}
