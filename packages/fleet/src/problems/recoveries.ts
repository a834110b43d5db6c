import { isActive } from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";
import type { Notice } from "../model/notice.ts";
import { latestContainerRuns } from "../nodes/latest-runs.ts";
import { blockedKey, blockingRunOf } from "./blocked.ts";
import { containerKey } from "./containers.ts";

/** The notification that a problem is over. */
export interface Recovery {
  /** The row of `open_problems` whose deletion sends it. */
  readonly closedKey: string;
  /** The key of the problem, so that it follows that problem's notification. */
  readonly key: string;
  readonly notice: Omit<Notice, "id">;
}

/**
 * The recoveries among the keys of `open_problems` that are about to be deleted: schedules and
 * containers whose blocking runs have ended. One that is failing has not recovered.
 */
export async function findRecoveries(
  fleet: Fleet,
  { closed, open }: Readonly<Record<"closed" | "open", readonly string[]>>,
): Promise<readonly Recovery[]> {
  const blocked = new Set(open.map((key) => blockingRunOf(key)?.uid));
  const recoveries = new Map<string, Recovery>();
  for (const closedKey of closed) {
    const run = blockingRunOf(closedKey);
    if (run === undefined || blocked.has(run.uid)) continue;
    const notice = await scheduleRecovery(fleet, run);
    if (notice) recoveries.set(run.uid, { closedKey, key: blockedKey(run.uid), notice });
  }
  return [...recoveries.values(), ...(await containerRecoveries(fleet, closed))];
}

async function scheduleRecovery(
  { database, scheduler }: Fleet,
  { uid, id }: Readonly<Record<"uid" | "id", string>>,
): Promise<Recovery["notice"] | undefined> {
  const [schedule] = await scheduler.schedules.list({ uid, limit: 1 });
  if (schedule === undefined) return undefined;
  const { namespace, name } = schedule;
  const [run] = await scheduler.jobs.load([{ namespace, id }]);
  if (run !== undefined && (isActive(run) || run.status === "failed")) return undefined;
  const failing = `select kind from ${database.table("alerts")}
    where schedule_uid = $1 and kind = 'failed'`;
  if ((await database.run(failing, [uid])).length > 0) return undefined;
  const message = `CronJob ${namespace}/${name} has recovered: its run ${id} has ended`;
  return { type: "recovered", message, namespace, schedule: name, run: id };
}

async function containerRecoveries(
  fleet: Fleet,
  closed: readonly string[],
): Promise<readonly Recovery[]> {
  if (!closed.some((key) => key.startsWith("container-blocked:"))) return [];
  return (await latestContainerRuns(fleet)).flatMap(({ node, module, container, outcome }) => {
    const place = { node, module, container };
    const key = containerKey("container-blocked", place);
    if (outcome !== "succeeded" || !closed.includes(key)) return [];
    const message = `Container ${container} of ${module} on ${node} has recovered`;
    const notice = { type: "recovered", message, namespace: "", schedule: "", ...place } as const;
    return [{ closedKey: key, key, notice }];
  });
}
