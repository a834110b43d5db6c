import { containerKind } from "@mesh/declaration";
import type { ContainerRunView, RunRecord } from "@mesh/protocol";
import { readStored } from "../db/json.ts";
import { type Refusal, refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import { readModule } from "./modules.ts";
import { requireNode } from "./registry.ts";

// The cancellation of a scheduled step's run. The request is a mark on that run's row, and
// heartbeat responses repeat it until the node reports the run's end.

/** Selects among the active runs of a module. */
export interface RunSelector {
  readonly container?: string | undefined;
  readonly node?: string | undefined;
  readonly runId?: string | undefined;
}

type ActiveRun = ContainerRunView & { readonly record: Extract<RunRecord, { outcome: "started" }> };

/** Requests the end of the one active run that matches, and returns it. It is idempotent. */
export async function cancelRun(
  fleet: Fleet,
  module: string,
  selector: RunSelector,
): Promise<ContainerRunView> {
  const { database, scheduler, feed } = fleet;
  if (selector.node !== undefined) await requireNode(fleet, selector.node);
  const runs = await activeRuns(fleet, module, selector);
  const [run] = runs;
  if (run === undefined) throw await noActiveRun(fleet, module, selector);
  const { node, container } = run;
  const { runId } = run.record;
  const path = `${module}/${container}`;
  if (runs.length > 1) {
    const ids = runs.map(({ record }) => record.runId).join(", ");
    const message = `${selector.container ? path : module} has ${runs.length} active runs: ${ids}`;
    throw refusal(409, "run.ambiguous", message, "choose one by its id, or with --node");
  }
  const marked = await database.exec(
    `update ${database.table("container_runs")} set cancel_requested_at = $5
      where node = $1 and module = $2 and container = $3 and key = $4
        and not is_ended and cancel_requested_at is null
      returning key`,
    [node, module, container, `run:${runId}`, scheduler.now()],
  );
  if (marked.length === 0) return run;
  feed.emit({
    type: "container.cancelling",
    subject: { kind: "container", name: path },
    message: `Container ${container} of module ${module} on node ${node} is to stop run ${runId}`,
    data: { node, module, container, runId },
  });
  return run;
}

/** The ids of the runs that the node's agent must stop, or `undefined` if there are none. */
export async function cancelledRuns(
  { database }: Fleet,
  node: string,
): Promise<string[] | undefined> {
  const text = `select key from ${database.table("container_runs")}
    where node = $1 and not is_ended and cancel_requested_at is not null`;
  const ids = (await database.exec(text, [node])).map(({ key }) => String(key).replace("run:", ""));
  return ids.length === 0 ? undefined : ids;
}

async function activeRuns(
  { database }: Fleet,
  module: string,
  selector: RunSelector,
): Promise<readonly ActiveRun[]> {
  const text = `select node, container, record from ${database.table("container_runs")}
    where module = $1 and not is_ended order by node, container, at`;
  return (await database.exec(text, [module])).flatMap((row) => {
    const record = readStored<RunRecord | undefined>(row.record as string, undefined);
    if (record?.outcome !== "started") return [];
    const { node, container } = row as Record<"node" | "container", string>;
    const isSelected =
      node === (selector.node ?? node) &&
      container === (selector.container ?? container) &&
      record.runId === (selector.runId ?? record.runId);
    const at = record.occurrenceAt;
    return isSelected ? { kind: "container" as const, node, module, container, at, record } : [];
  });
}

async function noActiveRun(
  fleet: Fleet,
  module: string,
  { container, node, runId }: RunSelector,
): Promise<Refusal> {
  const { manifest } = await readModule(fleet, module);
  const name = container ?? runId?.replace(/^.*\.|-[^-]*$/g, "");
  const path = container === undefined ? module : `${module}/${container}`;
  const resource = manifest.resources.find((one) => "name" in one && one.name === name);
  const describe = `mesh describe module ${module} lists its containers and runs`;
  if (resource === undefined && container !== undefined) {
    return refusal(404, "not-found", `there is no container ${path}`, describe);
  }
  const kind = resource?.type === "container" ? containerKind(resource) : "scheduled";
  if (kind !== "scheduled") {
    const what = kind === "service" ? "a service" : "a run-once step";
    const message = `${module}/${name} is ${what}, which its node would start again`;
    const help = "to stop it, apply a changed module or unassign the module";
    return refusal(409, "run.not-scheduled", message, help);
  }
  const what = runId === undefined ? `${path} has no active run` : `${runId} is not an active run`;
  const where = node === undefined ? "" : ` on node ${node}`;
  return refusal(409, "run.not-active", what + where, describe);
}
