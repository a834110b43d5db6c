import { explainReason } from "@mesh/concurrency";
import { explainFailure } from "@mesh/jobs";
import type { RunRecord } from "@mesh/protocol";
import type { Attention } from "@mesh/views";
import { readStored } from "../db/json.ts";
import type { NodeRecord } from "../db/tables.ts";
import { errorLine, lastLines } from "../jobs/error-line.ts";
import type { Fleet } from "../model/fleet.ts";
import type { Notice } from "../model/notice.ts";
import { holdOf } from "../nodes/hold.ts";
import { containersOf, findNode } from "../nodes/registry.ts";
import { alertOf, areSkipsNotified, type Occurrences, type Step, stepUid } from "./alert-rule.ts";
import { blockingKey } from "./blocked.ts";
import { GRACE_MS, type Problem, since } from "./problem.ts";
import { redact, stepValues } from "./redact.ts";

/** Occurrences of one step that had the same trouble. */
type Streak = Step & Occurrences;

type FailedRecord = Extract<RunRecord, { outcome: "failed" }>;
type MissedRecord = Extract<RunRecord, { outcome: "missed" }>;

const SAME_CONTAINER = "r.node = c.node and r.module = c.module and r.container = c.container";
/** Missed occurrences are listed for at most this long, as those of a CronJob are. */
const MISSED_WINDOW_MS = 24 * 60 * 60_000;
const MAX_MISSED_ROWS = 1_000;

/** Scheduled containers that are failing, are blocked by a run, or have missed occurrences. */
export async function containerProblems(
  fleet: Fleet,
  nodes: readonly NodeRecord[],
): Promise<readonly Problem[]> {
  const hostOf = (step: Step): NodeRecord | undefined =>
    nodes.find((node) => node.name === step.node && schedules(node, step));
  const problems: Problem[] = [];
  for (const streak of await failedStreaks(fleet)) {
    const host = hostOf(streak);
    if (host === undefined) continue;
    const record = readStored<Partial<FailedRecord>>(streak.record, {});
    const { reason: message = "" } = await stepFailure(fleet, host, streak, record);
    problems.push(problemOf(`failed:${stepUid(streak)}`, streak, { message }));
  }
  for (const streak of (await blockedStreaks(fleet)).filter(hostOf)) {
    const message = "its occurrences are skipped while an earlier run is still active";
    const isDue = areSkipsNotified(streak, fleet.scheduler.now());
    problems.push({
      ...problemOf(blockedStepKey(streak), streak, { condition: "blocked", message }),
      ...(isDue && {
        notice: alertOf(streak, { ...streak, kind: "skipped" }),
        recoveryKey: blockingKey(stepUid(streak), streak.key.slice("run:".length)),
      }),
    });
  }
  for (const { reason: message, countIsExact, ...streak } of await missedStreaks(fleet)) {
    const details = { condition: "missed", message, countIsExact } as const;
    if (hostOf(streak)) problems.push(problemOf(`missed:${stepUid(streak)}`, streak, details));
  }
  return problems;
}

export const blockedStepKey = ({ node, module, container }: Step): string =>
  `container-blocked:${node}/${module}/${container}`;

/** Whether the node still has the step. A held node can have steps that the server lacks. */
export const schedules = (node: NodeRecord, { module, container }: Step): boolean =>
  mayHaveNewer(node, module) ||
  containersOf(node, module).some((one) => one.name === container && "schedule" in one);

/** A stored hold can lack the modules, which an outdated agent did not report. */
function mayHaveNewer(node: NodeRecord, module: string): boolean {
  const agent = holdOf(node)?.agent;
  return agent !== undefined && (agent.modules?.some((one) => one.module === module) ?? true);
}

/** The row of `container_runs` with this key, unless the node no longer schedules the step. */
export async function findStepRun(
  fleet: Fleet,
  step: Step,
  key: string,
): Promise<{ readonly host: NodeRecord; readonly record: RunRecord } | undefined> {
  const host = await findNode(fleet, step.node);
  if (host === undefined || !schedules(host, step)) return undefined;
  const [row] = await fleet.database.exec(
    `select record from ${fleet.database.table("container_runs")}
      where node = $1 and module = $2 and container = $3 and key = $4`,
    [step.node, step.module, step.container, key],
  );
  const record = readStored<RunRecord | undefined>(row?.record as string | undefined, undefined);
  return record && { host, record };
}

/** False for a stored record of occurrences that an edit passed over. It has only the words. */
export const isLost = ({ reason }: MissedRecord): boolean => reason !== explainReason("edited");

/** The cause of a failed run and its last lines, without secrets. */
export async function stepFailure(
  fleet: Fleet,
  host: NodeRecord,
  step: Step,
  failure: Partial<FailedRecord>,
): Promise<Pick<Notice, "reason" | "output">> {
  const { values, isComplete } = await stepValues(fleet, host, {
    ...step,
    startedAt: failure.startedAt,
  });
  const output = isComplete ? redact(failure.output ?? "", values) : "";
  const cause = explainFailure({ ...failure, message: redact(failure.message ?? "", values) });
  return {
    reason: [cause, !failure.reason && errorLine(output)].filter(Boolean).join(": ") || undefined,
    output: lastLines(output) || undefined,
  };
}

/** The failures since each step's last success, with the last one as JSON. */
async function failedStreaks({ database }: Fleet) {
  const runs = database.table("container_runs");
  const text = `select c.node, c.module, c.container,
      min(c.at) as "firstAt", max(c.at) as "lastAt", count(*) as count,
      (select r.record from ${runs} r where ${SAME_CONTAINER} and r.outcome = 'failed'
        order by r.at desc limit 1) as record
    from (
      select node, module, container, coalesce((select max(r.at) from ${runs} r
        where ${SAME_CONTAINER} and r.outcome = 'succeeded'), 0) as succeeded_at
      from ${runs} c where outcome = 'failed' group by node, module, container) picked
    cross join ${runs} c
    where c.node = picked.node and c.module = picked.module and c.container = picked.container
      and c.outcome = 'failed' and c.key like 'run:%' and c.at >= picked.succeeded_at
    group by c.node, c.module, c.container`;
  return (await database.exec(text, [])) as unknown as readonly (Streak & { record: string })[];
}

/** The skips since each step's active run started, with the key of that run. */
async function blockedStreaks({ database, scheduler }: Fleet) {
  const runs = database.table("container_runs");
  const text = `select c.node, c.module, c.container, max(c.key) as key,
      min(r.at) as "firstAt", max(r.at) as "lastAt", count(*) as count
    from ${runs} c cross join ${runs} r
    where ${SAME_CONTAINER} and r.outcome = 'skipped' and r.at > c.at
      and not c.is_ended and coalesce(c.outcome, 'started') = 'started'
      and not exists (select 1 from ${runs} r
        where ${SAME_CONTAINER} and r.at > c.at
          and r.outcome in ('started', 'succeeded', 'failed', 'cancelled'))
    group by c.node, c.module, c.container having min(r.at) <= $1`;
  const rows = await database.exec(text, [scheduler.now() - GRACE_MS]);
  return rows as unknown as readonly (Streak & { key: string })[];
}

/**
 * Each step's recently missed occurrences, with the reason of the newest. A step has no backfill,
 * so its next success is what clears them.
 */
async function missedStreaks({ database, scheduler }: Fleet) {
  const runs = database.table("container_runs");
  // The first condition selects the index. A row's `at` is the start of what may be a long outage.
  const text = `select node, module, container, record from ${runs} c
    where outcome in ('failed', 'missed') and outcome || '' = 'missed'
      and not exists (select 1 from ${runs} r
        where ${SAME_CONTAINER} and r.outcome = 'succeeded' and r.at > c.at)
    order by at desc limit ${MAX_MISSED_ROWS}`;
  const streaks = new Map<string, Step & Omit<MissedRecord, "outcome">>();
  for (const row of await database.exec(text, [])) {
    const { record: stored, ...step } = row as Step & { record: string };
    const record = readStored<MissedRecord | undefined>(stored, undefined);
    if (!record || !isLost(record) || record.lastAt < scheduler.now() - MISSED_WINDOW_MS) continue;
    const newer = streaks.get(stepUid(step));
    streaks.set(stepUid(step), {
      ...(newer ?? { ...step, ...record }),
      firstAt: record.firstAt,
      count: record.count + (newer?.count ?? 0),
      countIsExact: record.countIsExact && (newer?.countIsExact ?? true),
    });
  }
  return [...streaks.values()];
}

function problemOf(
  key: string,
  { node, module, container, firstAt, lastAt, count }: Streak,
  details: Pick<Attention, "message"> & Partial<Pick<Attention, "condition" | "countIsExact">>,
): Problem {
  return {
    key,
    attention: {
      kind: "container",
      namespace: "",
      work: `${container} of ${module} on ${node}`,
      node,
      module,
      container,
      ...since(firstAt),
      lastAt: new Date(lastAt).toISOString(),
      count,
      ...details,
    },
  };
}
