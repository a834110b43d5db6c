import type { RunOnceRecord, StepView } from "@mesh/protocol";
import { readStored } from "../db/json.ts";
import { keyString, type Page, type PageQuery, pageInMemory, pager } from "../db/paging.ts";
import type { Fleet } from "../model/fleet.ts";
import { readModule } from "./modules.ts";
import { containersOf, findNode } from "./registry.ts";

const STEPS = pager("steps", keyString);

/** A module's run-once steps that have ended or printed, by their ids. */
export async function readSteps(
  fleet: Fleet,
  module: string,
  query: PageQuery,
): Promise<Page<StepView>> {
  const { database } = fleet;
  const declared = await declaredSteps(fleet, module);
  const steps = new Map<string, StepView>();
  const ended = `select node, container, record from ${database.table("container_runs")}
    where module = $1 and key like 'step:%'`;
  for (const row of await database.exec(ended, [module])) {
    const {
      node,
      container,
      record: stored,
    } = row as Record<"node" | "container" | "record", string>;
    const record = readStored<RunOnceRecord | undefined>(stored, undefined);
    if (record === undefined) continue;
    const { runId, finishedAt: at } = record;
    steps.set(runId, {
      node,
      module,
      container,
      runId,
      at,
      isDeclared: declared.has(runId),
      record,
    });
  }
  // A host reports only the end of a step, so until then its output is the only sign of it.
  const printed = `select at from ${database.table("output_sizes")} where of_run = $1`;
  for (const [runId, place] of declared) {
    const [row] = steps.has(runId) ? [] : await database.exec(printed, [runId]);
    if (row === undefined) continue;
    steps.set(runId, { ...place, module, runId, at: Number(row.at), isDeclared: true });
  }
  // Steps outlive their module; without any, an unknown name is an error.
  if (steps.size === 0) await readModule(fleet, module);
  return pageInMemory(STEPS, [...steps.values()], query, ({ runId }) => runId);
}

/** The steps that the module's nodes are to run, by the ids that their agents give them. */
async function declaredSteps(
  fleet: Fleet,
  module: string,
): Promise<ReadonlyMap<string, Pick<StepView, "node" | "container">>> {
  const text = `select node from ${fleet.database.table("assignments")} where module = $1`;
  const steps = new Map<string, Pick<StepView, "node" | "container">>();
  for (const row of await fleet.database.exec(text, [module])) {
    const node = await findNode(fleet, row.node as string);
    if (node === undefined) continue;
    for (const { name, hash, "run-once": isStep } of containersOf(node, module)) {
      const runId = `${node.name}.${module}.${name}-${hash.slice(0, 12)}`;
      if (isStep) steps.set(runId, { node: node.name, container: name });
    }
  }
  return steps;
}
