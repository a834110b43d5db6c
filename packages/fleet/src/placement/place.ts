import { type NodeState, placeTasks } from "@mesh/placement";
import { keyText, type Row, type StoredJob } from "@mesh/scheduler/control-plane";
import type { NodeRecord } from "../db/tables.ts";
import type { Fleet } from "../model/fleet.ts";
import { jobIdOf } from "../model/job-ids.ts";
import { type Demand, demandOf, taskOf } from "../model/job-spec.ts";
import { listNodes, takesTasks } from "../nodes/registry.ts";
import { statesOf } from "../nodes/states.ts";
import { chooseNodes } from "./choose-nodes.ts";

/** How many tasks get a node in one transaction. */
const PAGE = 500;
/** When to retry Jobs that another server has just locked. */
const LOCKED_MS = 20;
/** Where a claim is while it is being deleted, so that its tasks wait. No node has this name. */
const NOWHERE = "-";

/** Assigns due Jobs to nodes that can take them, longest wait first. */
export async function placeJobs(
  fleet: Fleet,
  polling: readonly NodeRecord[],
  rate: StartRate,
): Promise<{ readonly jobs: readonly StoredJob[]; readonly nextAt?: number | undefined }> {
  const { scheduler } = fleet;
  const able = polling.filter(takesTasks);
  if (able.length === 0) return { jobs: [] };
  const now = scheduler.now();
  const waiting = await scheduler.assignments.backlog();
  const later = waiting.filter(({ since }) => since > now).map(({ since }) => since);
  const due = waiting.filter(({ since }) => since <= now).sort((a, b) => a.since - b.since);
  const nextAt = later.length === 0 ? undefined : later.reduce((a, b) => Math.min(a, b));
  if (due.length === 0) return { jobs: [], nextAt };
  const room = await roomOfNamespaces(fleet);
  const open = due.filter(({ work }) => room(demandOf(work).namespace) > 0);
  const demands = open.map(({ work }) => ({ work, ...demandOf(work) }));
  const nodes = await nodeStates(fleet, able, demands);
  // Only kinds that some node can take: the others must not fill the page.
  const works = placeTasks(demands.map(taskOf), nodes).assignments.map(({ taskId }) => taskId);
  if (works.length === 0) return { jobs: [], nextAt };
  const limit = Math.min(PAGE, rate.available(now));
  if (limit === 0) return { jobs: [], nextAt: rate.nextAt(now) };
  let hasHeld = false;
  const assign = (allNodes?: readonly NodeState[]) =>
    scheduler.assignments.assign({ works, limit }, (found) => {
      const choice = chooseNodes(found, { nodes, allNodes, room, now });
      hasHeld = choice.hasHeld;
      return choice.chosen;
    });
  let jobs = await assign();
  // The other nodes are read only for a retry that would return to a node on which it has failed.
  if (jobs.length === 0 && hasHeld) {
    const all = (await listNodes(fleet)).filter(takesTasks);
    jobs = await assign(await nodeStates(fleet, all, demands));
  }
  rate.take(jobs.length, now);
  remember(fleet, jobs);
  return { jobs, nextAt: jobs.length === 0 ? now + LOCKED_MS : nextAt };
}

const REMEMBERED = 10_000;

/** Caches the records for the reports that follow. */
function remember({ placed }: Fleet, jobs: readonly StoredJob[]): void {
  for (const job of jobs) placed.set(keyText({ ...job, id: jobIdOf(job) }), job);
  for (const key of placed.keys()) {
    if (placed.size <= REMEMBERED) break;
    placed.delete(key);
  }
}

/**
 * Returns the nodes as placement sees them. Unused volume claims are bound to a node before their
 * task is assigned; otherwise a crash could split a volume across nodes.
 */
export async function nodeStates(
  fleet: Fleet,
  nodes: readonly NodeRecord[],
  demands: readonly (Demand & { readonly work: string })[],
): Promise<readonly NodeState[]> {
  const states = await statesOf(fleet, nodes);
  const withClaims = demands.filter(({ claims }) => claims.length > 0);
  if (withClaims.length === 0) return states;
  const bound = await bindClaims(fleet, withClaims, states);
  const polling = new Set(states.map(({ nodeId }) => nodeId));
  const elsewhere = [...new Set(bound.values())].filter((node) => !polling.has(node));
  const none = { cpuMillicores: 0, memoryBytes: 0 };
  // A claim on a node that is not polling keeps its tasks waiting for that node.
  const others = elsewhere.map((nodeId) => ({
    nodeId,
    isReady: false,
    capacity: none,
    used: none,
  }));
  return withBoundClaims([...states, ...others], bound);
}

function withBoundClaims(
  nodes: readonly NodeState[],
  bound: ReadonlyMap<string, string>,
): readonly NodeState[] {
  const claims = new Map<string, string[]>(nodes.map(({ nodeId }) => [nodeId, []]));
  for (const [claim, nodeId] of bound) claims.get(nodeId)?.push(claim);
  return nodes.map((node) => ({ ...node, claims: claims.get(node.nodeId) ?? [] }));
}

async function bindClaims(
  { database }: Fleet,
  demands: readonly (Demand & { readonly work: string })[],
  nodes: readonly NodeState[],
): Promise<ReadonlyMap<string, string>> {
  const table = database.table("claims");
  const read = async () => {
    const rows = await database.exec(
      `select namespace, claim, node, deletion_id from ${table}`,
      [],
    );
    const nodeOf = (row: Row): string => (row.deletion_id === null ? `${row.node}` : NOWHERE);
    return new Map(rows.map((row) => [`${row.namespace}/${row.claim}`, nodeOf(row)]));
  };
  const bound = await read();
  const isFree = (claim: string): boolean => !bound.has(claim);
  const nodeIds = new Set(nodes.map(({ nodeId }) => nodeId));
  const isHere = (claim: string): boolean => nodeIds.has(bound.get(claim) ?? "");
  const tasks = demands.map(taskOf).filter(({ claims }) => claims.some(isFree));
  const { assignments } = placeTasks(
    tasks.filter(({ claims }) => claims.every((claim) => isFree(claim) || isHere(claim))),
    withBoundClaims(nodes, bound),
  );
  if (assignments.length === 0) return bound;
  const claimsOf = new Map(tasks.map(({ taskId, claims }) => [taskId, claims]));
  for (const { taskId, nodeId } of assignments) {
    for (const claim of claimsOf.get(taskId) ?? []) {
      const [namespace, name] = claim.split("/");
      await database.exec(
        `insert into ${table} (namespace, claim, node) values ($1, $2, $3) on conflict do nothing`,
        [namespace, name, nodeId],
      );
    }
  }
  return read();
}

/** How many more tasks a namespace may have on nodes. */
export async function roomOfNamespaces(fleet: Fleet): Promise<(namespace: string) => number> {
  const { runningTasksPerNamespace: ceiling } = fleet.settings.ceilings;
  if (ceiling === undefined) return () => Infinity;
  const { database, scheduler } = fleet;
  const nodes = await database.exec(`select name from ${database.table("nodes")}`, []);
  const running = new Map<string, number>();
  for (const { work, count } of await scheduler.assignments.count(
    nodes.map(({ name }) => name as string),
  )) {
    const { namespace } = demandOf(work);
    running.set(namespace, (running.get(namespace) ?? 0) + count);
  }
  return (namespace) => ceiling - (running.get(namespace) ?? 0);
}

/** A token bucket for task starts, which holds at most one second's worth. */
export interface StartRate {
  available(now: number): number;
  take(count: number, now: number): void;
  /** When the next one may start. */
  nextAt(now: number): number;
}

export function createStartRate(startsPerSecond: number): StartRate {
  const most = Math.max(1, startsPerSecond);
  let tokens = most;
  let at: number | undefined;
  const refill = (now: number): void => {
    // A clock that was set back adds no tokens.
    const elapsedMs = at === undefined ? 0 : Math.max(0, now - at);
    if (most < Infinity) tokens = Math.min(most, tokens + (elapsedMs / 1000) * startsPerSecond);
    at = now;
  };
  return {
    available(now) {
      refill(now);
      // Allow for rounding errors in a sum of fractions.
      return Math.floor(tokens + 1e-9);
    },
    take(count, now) {
      refill(now);
      if (most < Infinity) tokens = Math.max(0, tokens - count);
    },
    nextAt: (now) => now + Math.ceil(((1 - Math.min(1, tokens)) / startsPerSecond) * 1000),
  };
}
