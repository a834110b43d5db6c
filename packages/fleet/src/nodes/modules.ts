import {
  compareManifests,
  type HostDeclaration,
  type ModuleManifest,
  renderDeclaration,
} from "@mesh/declaration";
import type { ApplyAnswer, ModuleView } from "@mesh/protocol";
import type { Run } from "@mesh/scheduler/control-plane";
import type { Admitted } from "../admission/manifests.ts";
import { notFound } from "../admission/not-found.ts";
import { isSameJson } from "../db/json.ts";
import { keyString, type Page, type PageQuery, pager } from "../db/paging.ts";
import type { Fleet } from "../model/fleet.ts";
import { requireNode } from "./registry.ts";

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
    declaration: `select declaration, generation from ${nodes} where name = $1`,
    declare: `update ${nodes} set declaration = $2, generation = $3 where name = $1`,
  };
}

/** Renders the node's declaration with this generation. */
export async function declarationFor(
  fleet: Fleet,
  node: string,
  generation: number,
  run: Run = fleet.database.run,
): Promise<HostDeclaration> {
  const modules = (await run(statements(fleet).ofNode, [node])).map(moduleOf);
  return renderDeclaration(
    modules.map(({ manifest }) => manifest),
    { node, generation },
  );
}

/**
 * Renders the node's declaration anew. Its generation grows only when the content differs, or to
 * `atLeast`: a node that has seen a higher one than the server remembers refuses to go back.
 */
export async function refreshDeclaration(
  fleet: Fleet,
  node: string,
  { atLeast = 0, run = fleet.database.run }: { readonly atLeast?: number; readonly run?: Run } = {},
): Promise<void> {
  const sql = statements(fleet);
  const [row] = await run(sql.declaration, [node]);
  if (row === undefined) return;
  const { generation } = row as { generation: number };
  const now = JSON.parse(row.declaration as string) as HostDeclaration;
  const fresh = await declarationFor(fleet, node, Math.max(generation + 1, atLeast), run);
  const isSame = isSameJson({ ...now, generation: 0 }, { ...fresh, generation: 0 });
  if (isSame && generation >= atLeast) return;
  await run(sql.declare, [node, JSON.stringify(fresh), fresh.generation]);
}

/** Changes modules and their nodes' declarations in one transaction. */
async function change<T>(
  fleet: Fleet,
  work: (run: Run) => Promise<{ readonly result: T; readonly nodes: readonly string[] }>,
): Promise<T> {
  const { database } = fleet;
  const result = await database.transact(async (run) => {
    const done = await work(run);
    for (const node of done.nodes) await refreshDeclaration(fleet, node, { run });
    return done.result;
  });
  await database.notify("changes");
  return result;
}

async function nodesOf(fleet: Fleet, name: string, run: Run = fleet.database.run) {
  const rows = await run(statements(fleet).nodes, []);
  return rows.flatMap(({ node, module }) => (module === name ? [node as string] : []));
}

/** Creates or updates a module, and the declarations of its nodes. */
export async function applyModule(
  fleet: Fleet,
  { manifest, warnings }: Admitted<"Module">,
  { dryRun }: { readonly dryRun: boolean },
): Promise<ApplyAnswer> {
  const sql = statements(fleet);
  const { module: name } = manifest;
  interface Done {
    readonly result: Omit<ApplyAnswer, "warnings"> & { readonly nodes: readonly string[] };
    readonly nodes: readonly string[];
  }
  const work = async (run: Run): Promise<Done> => {
    const [known] = (await run(sql.find, [name])).map(moduleOf);
    const nodes = await nodesOf(fleet, name, run);
    const before = known?.manifest;
    if (before !== undefined && compareManifests(before, manifest).changes.length === 0) {
      return { result: { outcome: "unchanged", nodes }, nodes: [] };
    }
    if (!dryRun) await run(sql.save, [name, JSON.stringify(manifest), fleet.scheduler.now()]);
    const own = before === undefined ? {} : { before };
    const outcome = before === undefined ? "created" : "updated";
    return { result: { outcome, nodes, ...own }, nodes };
  };
  const result = dryRun ? (await work(fleet.database.run)).result : await change(fleet, work);
  const { outcome, nodes } = result;
  if (outcome !== "unchanged" && !dryRun) {
    const where = nodes.length === 0 ? "not assigned to a node" : `sent to ${nodes.join(", ")}`;
    fleet.feed.emit(moduleEvent(name, "module.applied", `is applied: ${where}`));
  }
  return { ...result, warnings };
}

/** Removes the module, also from the nodes that have it. */
export async function deleteModule(fleet: Fleet, name: string): Promise<void> {
  const sql = statements(fleet);
  const nodes = await change(fleet, async (run) => {
    await requireModule(fleet, name, run);
    const nodes = await nodesOf(fleet, name, run);
    await run(sql.unassignAll, [name]);
    await run(sql.delete, [name]);
    return { result: nodes, nodes };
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
  const isChanged = await change(fleet, async (run) => {
    await requireModule(fleet, name, run);
    const changed = await run(isWanted ? sql.assign : sql.unassign, [name, node]);
    return { result: changed.length > 0, nodes: changed.length > 0 ? [node] : [] };
  });
  if (isChanged) {
    const [type, text] = isWanted ? ["assigned", "assigned to"] : ["unassigned", "unassigned from"];
    fleet.feed.emit(moduleEvent(name, `module.${type}`, `is ${text} node ${node}`));
  }
  return readModule(fleet, name);
}

async function requireModule(fleet: Fleet, name: string, run: Run): Promise<Module> {
  const [row] = await run(statements(fleet).find, [name]);
  if (row === undefined) throw await notFound(fleet, "module", name, { run });
  return moduleOf(row);
}

export async function readModule(fleet: Fleet, name: string): Promise<ModuleView> {
  const module = await requireModule(fleet, name, fleet.database.run);
  return { module: name, ...module, nodes: await nodesOf(fleet, name) };
}

const MODULES = pager("modules", keyString);

export async function readModules(fleet: Fleet, query: PageQuery): Promise<Page<ModuleView>> {
  const sql = statements(fleet);
  const rows = await fleet.database.run(sql.list, [MODULES.after(query) ?? "", query.limit + 1]);
  const assigned = await fleet.database.run(sql.nodes, []);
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
