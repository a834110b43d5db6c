import {
  compareManifests,
  type HostDeclaration,
  type ModuleManifest,
  renderDeclaration,
} from "@mesh/declaration";
import type { ApplyAnswer, ApplyModuleOptions, ModuleView, PollRequest } from "@mesh/protocol";
import type { Exec } from "@mesh/scheduler/control-plane";
import { declaredContainers } from "../admission/declared-containers.ts";
import type { Admitted } from "../admission/manifests.ts";
import { notFound } from "../admission/not-found.ts";
import { isSameJson } from "../db/json.ts";
import { keyString, type Page, type PageQuery, pager } from "../db/paging.ts";
import { refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import { requireNamespace } from "../resources/namespaces.ts";
import { forgetModuleOwners, saveOwned } from "../resources/owned.ts";
import {
  aheadWarnings,
  differences,
  type Hold,
  holdOf,
  newHold,
  recordChoice,
  saveHold,
} from "./hold.ts";
import { nodeEvent, requireNode } from "./registry.ts";
import { missingStepSecrets, noteNamedSecrets } from "./step-secrets.ts";

interface Module {
  readonly manifest: ModuleManifest;
  readonly updatedAt: number;
}

const moduleOf = ({ manifest, at }: Readonly<Record<string, unknown>>): Module => ({
  manifest: JSON.parse(manifest as string) as ModuleManifest,
  updatedAt: at as number,
});

function statements({ database }: Fleet) {
  const [modules, assignments] = [database.table("modules"), database.table("assignments")];
  const nodes = database.table("nodes");
  return {
    find: `select manifest, updated_at as at from ${modules} where name = $1`,
    list: `select manifest, updated_at as at from ${modules}
      where name > $1 order by name limit $2`,
    ofNode: `select manifest, updated_at as at from ${modules} m
      join ${assignments} a on a.module = m.name where a.node = $1 order by m.name`,
    nodes: `select node, module from ${assignments} order by node`,
    save: `insert into ${modules} (name, manifest, updated_at) values ($1, $2, $3)
      on conflict (name)
      do update set manifest = excluded.manifest, updated_at = excluded.updated_at`,
    delete: `delete from ${modules} where name = $1`,
    unassignAll: `delete from ${assignments} where module = $1`,
    assign: `insert into ${assignments} (module, node) values ($1, $2)
      on conflict do nothing returning node`,
    unassign: `delete from ${assignments} where module = $1 and node = $2 returning node`,
    // The update locks the row, because a poll and a command on two servers may both change it.
    declaration: `update ${nodes} set hold = hold where name = $1
      returning declaration, generation, hold`,
    declare: `update ${nodes} set declaration = $2, generation = $3 where name = $1`,
  };
}

/** Renders the node's declaration with this generation. */
export async function declarationFor(
  fleet: Fleet,
  node: string,
  generation: number,
  exec: Exec = fleet.database.exec,
): Promise<HostDeclaration> {
  const modules = (await exec(statements(fleet).ofNode, [node])).map(moduleOf);
  return renderDeclaration(
    modules.map(({ manifest }) => manifest),
    { node, generation },
  );
}

async function readDeclared(fleet: Fleet, node: string, exec: Exec) {
  const [row] = await exec(statements(fleet).declaration, [node]);
  return (
    row && {
      declaration: JSON.parse(row.declaration as string) as HostDeclaration,
      generation: row.generation as number,
      hold: holdOf({ hold: (row.hold as string | null) ?? undefined }),
    }
  );
}

/**
 * Renders the node's declaration anew, and ends a hold that has no differences left or is
 * overridden. The generation grows only when the content differs, or to pass that of a held agent,
 * which refuses to go back. Returns whether anything changed.
 */
async function refreshDeclaration(
  fleet: Fleet,
  node: string,
  { exec, overridesHold = false }: { readonly exec: Exec; readonly overridesHold?: boolean },
): Promise<boolean> {
  const stored = await readDeclared(fleet, node, exec);
  if (stored === undefined) return false;
  const { declaration, generation, hold } = stored;
  const fresh = await declarationFor(fleet, node, generation, exec);
  const endsHold = hold !== undefined && (overridesHold || differences(hold, fresh)?.length === 0);
  if (endsHold) await saveHold(fleet, node, undefined, exec);
  else if (isSameJson({ ...declaration, generation }, fresh)) return false;
  await noteNamedSecrets(fleet, exec, [...(declaration.modules ?? []), ...fresh.modules]);
  const next = Math.max(generation, endsHold ? (hold.agent?.generation ?? 0) : 0) + 1;
  await exec(statements(fleet).declare, [
    node,
    JSON.stringify({ ...fresh, generation: next }),
    next,
  ]);
  return true;
}

/** Starts, updates or ends a node's hold, from what its agent reports in a poll. */
export async function compareWithAgent(
  fleet: Fleet,
  node: string,
  reported: { readonly generation: number; readonly modules: PollRequest["modules"] },
): Promise<void> {
  const { generation } = reported;
  const isReleased = await fleet.database.transact(async (exec) => {
    const stored = await readDeclared(fleet, node, exec);
    if (stored === undefined) return false;
    const before = stored.hold ?? newHold(stored.generation);
    if (generation <= before.knownGeneration) {
      await saveHold(fleet, node, undefined, exec);
      return false;
    }
    const known = before.agent?.generation === generation ? before.agent.modules : undefined;
    const since = before.agent?.since ?? fleet.scheduler.now();
    const modules = reported.modules ?? known;
    const hold: Hold = { ...before, agent: { generation, modules, since } };
    if (isSameJson(hold, before)) return false;
    await saveHold(fleet, node, hold, exec);
    return refreshDeclaration(fleet, node, { exec });
  });
  if (isReleased) await fleet.database.notify("changes");
}

/** Ends a node's hold, so that the server's modules replace those that it has. */
export async function syncNode(fleet: Fleet, node: string): Promise<void> {
  const hold = holdOf(await requireNode(fleet, node));
  // The next generation must pass the agent's, which is unknown until it has polled.
  if (hold !== undefined && hold.agent === undefined) {
    const message = `node ${node} has not connected since the restore`;
    throw refusal(409, "node.not-connected", message, "start its agent, and see mesh status");
  }
  const { database, feed } = fleet;
  await database.transact((exec) => refreshDeclaration(fleet, node, { exec, overridesHold: true }));
  await database.notify("changes");
  feed.emit(nodeEvent(node, "node.synced", "gets the server's modules"));
}

/** Completes a declaration stored for an outdated agent, which lacks steps with secrets. */
export async function addWithheldSteps(fleet: Fleet, node: string): Promise<void> {
  const containers = await declaredContainers(fleet, node);
  if (!containers.some(({ resource }) => resource.secrets?.length)) return;
  await change(fleet, async () => ({ result: undefined, nodes: [node] }));
}

/** Changes modules and their nodes' declarations in one transaction. */
async function change<T>(
  fleet: Fleet,
  work: (exec: Exec) => Promise<{ readonly result: T; readonly nodes: readonly string[] }>,
): Promise<T> {
  const { database } = fleet;
  const result = await database.transact(async (exec) => {
    const done = await work(exec);
    for (const node of done.nodes) await refreshDeclaration(fleet, node, { exec });
    return done.result;
  });
  await database.notify("changes");
  return result;
}

async function nodesOf(fleet: Fleet, name: string, exec: Exec = fleet.database.exec) {
  const rows = await exec(statements(fleet).nodes, []);
  return rows.flatMap(({ node, module }) => (module === name ? [node as string] : []));
}

/** Creates or updates a module, and the declarations of its nodes. */
export async function applyModule(
  fleet: Fleet,
  { manifest, warnings }: Admitted<"Module">,
  { dryRun = false, owner, namespace = "default" }: ApplyModuleOptions,
): Promise<ApplyAnswer> {
  if (owner !== undefined) await requireNamespace(fleet, namespace);
  const sql = statements(fleet);
  const { module: name } = manifest;
  interface Done {
    readonly result: Omit<ApplyAnswer, "warnings"> & { readonly nodes: readonly string[] };
    readonly nodes: readonly string[];
  }
  const work = async (exec: Exec): Promise<Done> => {
    const [known] = (await exec(sql.find, [name])).map(moduleOf);
    const nodes = await nodesOf(fleet, name, exec);
    const before = known?.manifest;
    if (owner !== undefined && !dryRun) {
      await saveOwned(fleet, { owner, namespace, kind: "Module", name, id: name }, exec);
    }
    if (before !== undefined && compareManifests(before, manifest).changes.length === 0) {
      return { result: { outcome: "unchanged", nodes }, nodes: [] };
    }
    if (!dryRun) await exec(sql.save, [name, JSON.stringify(manifest), fleet.scheduler.now()]);
    if (!dryRun) await recordChoice(fleet, { module: name, choice: "version" }, exec);
    const own = before === undefined ? {} : { before };
    const outcome = before === undefined ? "created" : "updated";
    return { result: { outcome, nodes, ...own }, nodes };
  };
  // The change can end a hold.
  const ahead = await aheadWarnings(fleet, name);
  const result = dryRun ? (await work(fleet.database.exec)).result : await change(fleet, work);
  const { outcome, nodes } = result;
  if (outcome !== "unchanged" && !dryRun) {
    const where = nodes.length === 0 ? "not assigned to a node" : `sent to ${nodes.join(", ")}`;
    fleet.feed.emit(moduleEvent(name, "module.applied", `is applied: ${where}`));
  }
  const missing = await missingStepSecrets(fleet, manifest);
  return {
    ...result,
    warnings: [...warnings, ...missing, ...(outcome === "unchanged" ? [] : ahead)],
  };
}

/** Removes the module, also from the nodes that have it. */
export async function deleteModule(fleet: Fleet, name: string): Promise<void> {
  const sql = statements(fleet);
  const nodes = await change(fleet, async (exec) => {
    await requireModule(fleet, name, exec);
    const nodes = await nodesOf(fleet, name, exec);
    await exec(sql.unassignAll, [name]);
    await exec(sql.delete, [name]);
    await forgetModuleOwners(fleet, name, exec);
    const held = await recordChoice(fleet, { module: name, choice: "assignment" }, exec);
    return { result: nodes, nodes: [...nodes, ...held] };
  });
  const where = nodes.length === 0 ? "" : `, also from ${nodes.join(", ")}`;
  fleet.feed.emit(moduleEvent(name, "module.deleted", `is deleted${where}`));
}

/** Gives a module to a node, or takes it away. */
export async function assignModule(
  fleet: Fleet,
  name: string,
  { node, isWanted }: { readonly node: string; readonly isWanted: boolean },
): Promise<ModuleView> {
  const sql = statements(fleet);
  await requireNode(fleet, node);
  const isChanged = await change(fleet, async (exec) => {
    await requireModule(fleet, name, exec);
    const changed = await exec(isWanted ? sql.assign : sql.unassign, [name, node]);
    await recordChoice(fleet, { module: name, choice: "assignment", node }, exec);
    return { result: changed.length > 0, nodes: [node] };
  });
  if (isChanged) {
    const [type, text] = isWanted ? ["assigned", "assigned to"] : ["unassigned", "unassigned from"];
    fleet.feed.emit(moduleEvent(name, `module.${type}`, `is ${text} node ${node}`));
  }
  return readModule(fleet, name);
}

async function requireModule(fleet: Fleet, name: string, exec: Exec): Promise<Module> {
  const [row] = await exec(statements(fleet).find, [name]);
  if (row === undefined) throw await notFound(fleet, "module", name, { exec });
  return moduleOf(row);
}

export async function readModule(fleet: Fleet, name: string): Promise<ModuleView> {
  const module = await requireModule(fleet, name, fleet.database.exec);
  return { module: name, ...module, nodes: await nodesOf(fleet, name) };
}

const MODULES = pager("modules", keyString);

export async function readModules(fleet: Fleet, query: PageQuery): Promise<Page<ModuleView>> {
  const sql = statements(fleet);
  const rows = await fleet.database.exec(sql.list, [MODULES.after(query) ?? "", query.limit + 1]);
  const assigned = await fleet.database.exec(sql.nodes, []);
  const views = rows.map(moduleOf).map((module) => {
    const { module: name } = module.manifest;
    const nodes = assigned.flatMap((row) => (row.module === name ? [row.node as string] : []));
    return { module: name, ...module, nodes };
  });
  return MODULES.page(views, query, ({ module }) => module);
}

function moduleEvent(module: string, type: string, predicate: string) {
  const subject = { kind: "module", name: module } as const;
  return { type, subject, message: `Module ${module} ${predicate}` };
}
