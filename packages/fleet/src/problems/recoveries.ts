import { isActive } from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";
import { NODE_STATE_KINDS, type Notice } from "../model/notice.ts";
import { findNode, isWorking } from "../nodes/registry.ts";
import { type Alert, alertOf, type Scheduled, type Step, stepOf } from "./alert-rule.ts";
import { blockedKey, blockingRunOf } from "./blocked.ts";
import { blockedStepKey, findStepRun } from "./containers.ts";
import { uidOfPaceKey } from "./pace.ts";

/** The notification that a problem is over. */
export interface Recovery {
  /** The row of `open_problems` whose deletion sends it. */
  readonly closedKey: string;
  /** The key of the problem, so that it follows that problem's notification. */
  readonly key: string;
  readonly notice: Alert;
}

/** The keys of `open_problems` that are about to be deleted, and those that stay. */
type Keys = Readonly<Record<"closed" | "open", readonly string[]>>;

/** The recoveries among the closed problems. */
export async function findRecoveries(fleet: Fleet, keys: Keys): Promise<readonly Recovery[]> {
  const recoveries = [
    ...(await unblockedSchedules(fleet, keys)),
    ...(await recoveredNodes(fleet, keys)),
  ];
  for (const key of keys.closed) {
    const notice =
      (await endedWait(fleet, key, keys)) ??
      (await endedLag(fleet, key, keys)) ??
      (await endedNodeProblem(fleet, key));
    if (notice !== undefined) recoveries.push({ closedKey: key, key, notice });
  }
  return recoveries;
}

/** The kinds of failure that a recovery can end. `key` is its problem's, or a schedule's uid. */
export function kindsEndedBy(
  { type, container }: Alert,
  key: string,
  { hasSucceeded }: { readonly hasSucceeded: boolean },
): readonly Notice["type"][] {
  if (type === "node-recovered") return [...NODE_STATE_KINDS];
  if (type !== "recovered") return [];
  if (key.startsWith("waiting:")) return ["waiting"];
  if (key.startsWith("duplicated:")) return ["node-duplicated"];
  if (NODE_PROBLEM_KEY.test(key)) return ["module-failed"];
  const [failure, ...blockages] =
    container === undefined
      ? (["failed", "overdue", "missed", "waiting"] as const)
      : (["container-failed", "overdue", "container-blocked"] as const);
  // A run that blocks or waits and then fails has no recovery, so the next success ends both.
  return hasSucceeded ? [failure, ...blockages] : blockages;
}

/** The key of a problem that a node has while it takes tasks. */
const NODE_PROBLEM_KEY = /^(duplicated|ahead|module):([^/]+)(?:\/(.+))?$/;

async function endedNodeProblem(fleet: Fleet, key: string): Promise<Alert | undefined> {
  const [, kind, node, module] = NODE_PROBLEM_KEY.exec(key) ?? [];
  if (node === undefined || (await findNode(fleet, node)) === undefined) return undefined;
  const ofNode = kind === "duplicated" ? "two agents" : "newer modules than the server";
  const problem = module === undefined ? ofNode : `a problem with module ${module}`;
  const message = `Node ${node} no longer has ${problem}`;
  return { type: "recovered", message, namespace: "", schedule: "", node, module };
}

/** A CronJob that was deleted, or is failing or blocked, has not recovered. */
async function endedLag(fleet: Fleet, key: string, { open }: Keys): Promise<Alert | undefined> {
  const uid = uidOfPaceKey(key);
  if (uid === undefined || (await isFailing(fleet, uid))) return undefined;
  if (open.some((one) => blockingRunOf(one)?.uid === uid)) return undefined;
  const [found] = await fleet.scheduler.schedules.list({ uid, limit: 1 });
  return (
    found && alertOf({ namespace: found.namespace, schedule: found.name }, { kind: "keepingUp" })
  );
}

/** A CronJob that is failing or blocked has not recovered yet, so it gets no recovery here. */
async function endedWait(
  fleet: Fleet,
  key: string,
  { closed, open }: Keys,
): Promise<Alert | undefined> {
  // Jobs without a schedule are keyed by their demand, which is a JSON array.
  const [, namespace, name] = /^waiting:([^/]+)\/(?:\[|(.+))/.exec(key) ?? [];
  if (namespace === undefined) return undefined;
  if (name === undefined) {
    const message = `A Job of namespace ${namespace} no longer waits for a node`;
    return { type: "recovered", message, namespace, schedule: "" };
  }
  const [schedule] = await fleet.scheduler.schedules.list({ namespace, name, limit: 1 });
  if (schedule === undefined || (await isFailing(fleet, schedule.uid))) return undefined;
  if ([...closed, ...open].some((one) => blockingRunOf(one)?.uid === schedule.uid))
    return undefined;
  const message = `CronJob ${namespace}/${name} no longer waits for a node`;
  return { type: "recovered", message, namespace, schedule: name };
}

/** The key of the problem of a node that takes no tasks. */
const OUTAGE_KEY = /^(?:unreachable|lost|unhealthy):([^:]+)/;

/** Nodes that work again. An outage also closes when it gets worse, or its node is removed. */
async function recoveredNodes(fleet: Fleet, { closed, open }: Keys): Promise<readonly Recovery[]> {
  const nodeOf = (key: string): string | undefined => OUTAGE_KEY.exec(key)?.[1];
  const stillOpen = new Set(open.map(nodeOf));
  const recoveries = new Map<string, Recovery>();
  for (const key of closed) {
    const node = nodeOf(key);
    if (node === undefined || stillOpen.has(node)) continue;
    const record = await findNode(fleet, node);
    if (record === undefined || !isWorking(record)) continue;
    const message = `Node ${node} is ${key.startsWith("unhealthy:") ? "healthy again" : "back"}`;
    const notice = { type: "node-recovered", message, namespace: "", schedule: "", node } as const;
    recoveries.set(node, { closedKey: key, key, notice });
  }
  return [...recoveries.values()];
}

/** Schedules and steps whose blocking runs have ended. One that is failing has not recovered. */
async function unblockedSchedules(
  fleet: Fleet,
  { closed, open }: Keys,
): Promise<readonly Recovery[]> {
  const blocked = new Set(open.map((key) => blockingRunOf(key)?.uid ?? uidOfPaceKey(key)));
  const recoveries = new Map<string, Recovery>();
  for (const closedKey of closed) {
    const run = blockingRunOf(closedKey);
    if (run === undefined || blocked.has(run.uid)) continue;
    const step = stepOf(run.uid);
    const subject = await (step ? endedStep(fleet, step, run.id) : endedSchedule(fleet, run));
    if (subject === undefined || (await isFailing(fleet, run.uid))) continue;
    const notice = alertOf(subject, { kind: "unblocked", run: run.id });
    const key = step ? blockedStepKey(step) : blockedKey(run.uid);
    recoveries.set(run.uid, { closedKey, key, notice });
  }
  return [...recoveries.values()];
}

/** The CronJob, if it still exists and the run has ended without a failure. */
async function endedSchedule(
  { scheduler }: Fleet,
  { uid, id }: Readonly<Record<"uid" | "id", string>>,
): Promise<Scheduled | undefined> {
  const [schedule] = await scheduler.schedules.list({ uid, limit: 1 });
  if (schedule === undefined) return undefined;
  const { namespace, name } = schedule;
  const [run] = await scheduler.jobs.load([{ namespace, id }]);
  if (run !== undefined && (isActive(run) || run.status === "failed")) return undefined;
  return { namespace, schedule: name };
}

/** The step, if it is still scheduled and the run has ended without a failure. */
async function endedStep(fleet: Fleet, step: Step, runId: string): Promise<Step | undefined> {
  const outcome = (await findStepRun(fleet, step, `run:${runId}`))?.record.outcome;
  return outcome === undefined || outcome === "started" || outcome === "failed" ? undefined : step;
}

async function isFailing({ database }: Fleet, uid: string): Promise<boolean> {
  const text = `select kind from ${database.table("alerts")}
    where schedule_uid = $1 and kind = 'failed'`;
  return (await database.exec(text, [uid])).length > 0;
}
