import type { HostDeclaration, HostResource } from "@mesh/declaration";
import type { NodeStatus, NodeView } from "@mesh/protocol";
import type { Row } from "@mesh/scheduler/control-plane";
import { notFound } from "../admission/not-found.ts";
import { readStored } from "../db/json.ts";
import { keyString, type Page, type PageQuery, pager } from "../db/paging.ts";
import { fromRow, selectList } from "../db/rows.ts";
import { NODE, type NodeRecord } from "../db/tables.ts";
import type { Fleet } from "../model/fleet.ts";
import { demandOf } from "../model/job-spec.ts";
import { differences, holdOf } from "./hold.ts";

/** The most nodes that are read at once. */
const MAX_NODES = 10_000;

const nodeOf = (row: Row): NodeRecord => fromRow<NodeRecord>(NODE, row);

/** Whether its lease holds and it can run work. */
export const isWorking = (node: NodeRecord): boolean =>
  node.isReady && node.unhealthy === undefined;

export const takesTasks = (node: NodeRecord): boolean => isWorking(node) && !node.isCordoned;

export const offersOf = ({ offers }: NodeRecord): NodeView["offers"] =>
  readStored<NodeView["offers"]>(offers, undefined);

export async function findNode({ database }: Fleet, name: string): Promise<NodeRecord | undefined> {
  const text = `select ${selectList(NODE)} from ${database.table("nodes")} where name = $1`;
  const [row] = await database.exec(text, [name]);
  return row && nodeOf(row);
}

export async function requireNode(fleet: Fleet, name: string): Promise<NodeRecord> {
  const node = await findNode(fleet, name);
  if (node === undefined) throw await notFound(fleet, "node", name);
  return node;
}

export async function listNodes(
  { database }: Fleet,
  limit = MAX_NODES,
  after = "",
): Promise<readonly NodeRecord[]> {
  const nodes = database.table("nodes");
  const text = `select ${selectList(NODE)} from ${nodes} where name > $1 order by name limit $2`;
  return (await database.exec(text, [after, limit])).map(nodeOf);
}

const NODES = pager("nodes", keyString);

export async function readNodePage(fleet: Fleet, query: PageQuery): Promise<Page<NodeView>> {
  const records = await listNodes(fleet, query.limit + 1, NODES.after(query));
  const page = NODES.page(records, query, ({ name }) => name);
  return { ...page, items: await readNodes(fleet, page.items) };
}

/** Updates some fields of a node. */
export async function updateNode(
  { database }: Fleet,
  name: string,
  changed: Partial<NodeRecord>,
): Promise<void> {
  const columns = NODE.filter(([field]) => field !== "name" && field in changed);
  const own = [NODE[0] as (typeof NODE)[number], ...columns];
  const changes = columns.map(([field, column]) => `${column} = i."${field}"`);
  const text = `update ${database.table("nodes")} as n set ${changes.join(", ")}
    ${database.updateFrom(own)} where n.name = i."name"`;
  await database.exec(text, [{ columns: own, items: [{ name, ...changed }] }]);
}

export async function readNodes(fleet: Fleet, nodes: readonly NodeRecord[]) {
  const { database } = fleet;
  const names = nodes.map(({ name }) => name);
  const used = await usedByNode(fleet, names);
  const modules = await database.exec(
    `select module, node from ${database.table("assignments")} order by module`,
    [],
  );
  return nodes.map((node): NodeView => {
    const { name, labels, cpuMillicores, memoryBytes, engine, seenAt } = node;
    const status = readStored<NodeStatus | undefined>(node.status, undefined);
    const offers = offersOf(node);
    return {
      node: name,
      labels: readStored(labels, {}),
      capacity: { cpuMillicores, memoryBytes },
      used: used.get(name) ?? { cpuMillicores: 0, memoryBytes: 0 },
      engine: readStored(engine, { kind: "simulated", version: "unknown" } as const),
      agentVersion: node.agentVersion,
      zoneData: node.zoneData,
      ready: isWorking(node),
      ...(node.isCordoned ? { cordoned: true } : {}),
      leaseExpiresAt: leaseEndOf(fleet, seenAt),
      modules: modules.flatMap((row) => (row.node === name ? [row.module as string] : [])),
      generation: node.generation,
      ...aheadOf(node),
      ...(status === undefined ? {} : { status: status }),
      ...(offers === undefined ? {} : { offers }),
    };
  });
}

const leaseEndOf = ({ scheduler, settings }: Fleet, seenAt: number): number =>
  Math.min(seenAt, scheduler.now()) + settings.leaseSeconds * 1000;

/** The nodes without a lease, each with the instant at which it expired. */
export async function silentNodes(fleet: Fleet): Promise<ReadonlyMap<string, number>> {
  const { database } = fleet;
  const text = `select name, seen_at from ${database.table("nodes")} where not is_ready`;
  const rows = await database.exec(text, []);
  return new Map(rows.map((row) => [`${row.name}`, leaseEndOf(fleet, Number(row.seen_at))]));
}

function aheadOf(node: NodeRecord): Pick<NodeView, "ahead" | "differingModules"> {
  const hold = holdOf(node);
  if (hold?.agent === undefined) return {};
  const differingModules = differences(hold, declarationOf(node));
  return { ahead: true, ...(differingModules && { differingModules }) };
}

/** The resources that the tasks of each node request. */
export async function usedByNode({ scheduler }: Fleet, names: readonly string[]) {
  const used = new Map<string, { cpuMillicores: number; memoryBytes: number }>();
  for (const { worker, work, count } of await scheduler.assignments.count(names)) {
    const { request } = demandOf(work);
    const sum = used.get(worker) ?? { cpuMillicores: 0, memoryBytes: 0 };
    sum.cpuMillicores += count * request.cpuMillicores;
    sum.memoryBytes += count * request.memoryBytes;
    used.set(worker, sum);
  }
  return used;
}

/** A node that is cordoned gets no new tasks; its current tasks continue. */
export async function cordonNode(fleet: Fleet, name: string, isCordoned: boolean): Promise<void> {
  const known = await requireNode(fleet, name);
  if (known.isCordoned === isCordoned) return;
  await updateNode(fleet, name, { isCordoned });
  await fleet.database.notify("changes");
  const text = isCordoned ? "is cordoned: it gets no new tasks" : "is uncordoned";
  fleet.feed.emit(nodeEvent(name, isCordoned ? "node.cordoned" : "node.uncordoned", text));
}

export function nodeEvent(
  node: string,
  type: string,
  predicate: string,
  data?: Readonly<Record<string, unknown>>,
) {
  return {
    type,
    subject: { kind: "node", name: node },
    message: `Node ${node} ${predicate}`,
    ...(data === undefined ? {} : { data }),
  } as const;
}

export const declarationOf = ({ declaration }: NodeRecord): HostDeclaration =>
  JSON.parse(declaration) as HostDeclaration;

/** The containers that a node is declared to have for a module. */
export function containersOf(
  { declaration }: NodeRecord,
  module: string,
): readonly Extract<HostResource, { type: "container" }>[] {
  const { modules = [] } = readStored<Partial<HostDeclaration>>(declaration, {});
  const resources = modules.find((one) => one.module === module)?.resources ?? [];
  return resources.filter((resource) => resource.type === "container");
}

/** The scheduled containers of all modules in the node's declaration. */
export function scheduledContainersOf({
  name: node,
  declaration,
}: NodeRecord): readonly Readonly<Record<"node" | "module" | "container", string>>[] {
  const { modules = [] } = readStored<Partial<HostDeclaration>>(declaration, {});
  return modules.flatMap(({ module, resources = [] }) =>
    resources.flatMap((one) =>
      one.type === "container" && "schedule" in one ? { node, module, container: one.name } : [],
    ),
  );
}
