import { explainUnplaced, placeTasks, type UnplacedReason } from "@mesh/placement";
import { unqualified } from "../db/rows.ts";
import type { Fleet } from "../model/fleet.ts";
import { demandOf, taskOf } from "../model/job-spec.ts";
import { jobEvent } from "../model/job-views.ts";
import { isWorking, listNodes } from "../nodes/registry.ts";
import { deletingClaims } from "../resources/claims.ts";
import { nodeStates, roomOfNamespaces } from "./place.ts";

export interface Wait {
  /** Why no node can take it now. */
  readonly why: string;
  /** A node that would take it, were it not cordoned. */
  readonly cordoned?: string | undefined;
}

/** Why these kinds of work wait; a kind that a node could take now is left out. */
export async function whyWaiting(
  fleet: Fleet,
  works: readonly string[],
): Promise<ReadonlyMap<string, Wait>> {
  if (works.length === 0) return new Map();
  const nodes = await listNodes(fleet);
  const demands = works.map((work) => ({ work, ...demandOf(work) }));
  const states = await nodeStates(fleet, nodes, demands);
  const cordoned = nodes
    .filter((node) => isWorking(node) && node.isCordoned)
    .map(({ name }) => name);
  const uncordoned = states.map((state) =>
    cordoned.includes(state.nodeId) ? { ...state, isReady: true } : state,
  );
  const deleting = await deletingClaims(fleet);
  const room = await roomOfNamespaces(fleet);
  const { runningTasksPerNamespace: ceiling } = fleet.settings.ceilings;
  return new Map(
    demands.flatMap((demand): readonly (readonly [string, Wait])[] => {
      const { work, namespace } = demand;
      if (room(namespace) <= 0) {
        return [[work, { why: `namespace ${namespace} is at its limit of ${ceiling} tasks` }]];
      }
      const claim = taskOf(demand).claims.find((one) => deleting.has(one));
      if (claim !== undefined) {
        return [[work, { why: `claim ${claim} is being deleted on node ${deleting.get(claim)}` }]];
      }
      const [unplaced] = placeTasks([taskOf(demand)], states).unplaced;
      if (unplaced === undefined) return [];
      // Cordoned nodes that could not take it either are not what it waits for.
      const without = cordoned.length === 0 ? undefined : placeTasks([taskOf(demand)], uncordoned);
      const [taken] = without?.assignments ?? [];
      if (taken === undefined) {
        const [{ reasons } = unplaced] = without?.unplaced ?? [];
        return [[work, { why: explainUnplaced(reasons) }]];
      }
      const why = reasonsText(unplaced.reasons, cordoned);
      return [[work, { why, cordoned: taken.nodeId }]];
    }),
  );
}

/**
 * Formats the reasons. Placement counts cordoned nodes as not ready; here they are named instead,
 * the first five of them.
 */
function reasonsText(reasons: readonly UnplacedReason[], cordoned: readonly string[]): string {
  const names = `${cordoned.slice(0, 5).join(", ")}${cordoned.length > 5 ? ", …" : ""}`;
  const others = reasons
    .map((one) =>
      one.reason === "notReady" ? { ...one, nodes: one.nodes - cordoned.length } : one,
    )
    .filter(({ nodes }) => nodes > 0);
  if (others.length === 0) return `every node is cordoned: ${names}`;
  return `${explainUnplaced(others)}; cordoned: ${names}`;
}

/** How long a Job may wait before an event reports it. */
const REPORT_AFTER_MS = 5_000;

/** Returns a pass that emits an event for each kind of work without a node, once per reason. */
export function unschedulableReporter(fleet: Fleet): () => Promise<number | undefined> {
  const { scheduler, feed, database } = fleet;
  const table = database.table("waiting");
  const name = unqualified(table);
  // Of several servers, only the one that changes the row emits the event.
  const changed = `insert into ${table} (work, why) values ($1, $2) on conflict (work)
    do update set why = excluded.why where ${name}.why <> excluded.why returning work`;
  return async () => {
    const now = scheduler.now();
    const waiting = (await scheduler.assignments.backlog()).filter(({ since }) => since <= now);
    const late = waiting.filter(({ since }) => since <= now - REPORT_AFTER_MS);
    const reasons = await whyWaiting(
      fleet,
      late.map(({ work }) => work),
    );
    for (const { work } of await database.exec(`select work from ${table}`, [])) {
      if (waiting.some((one) => one.work === work)) continue;
      await database.exec(`delete from ${table} where work = $1`, [work]);
    }
    for (const [work, { why }] of reasons) {
      if ((await database.exec(changed, [work, why])).length === 0) continue;
      const oldest = await scheduler.assignments.listDue(work, { until: now, limit: 1 });
      const [first] = await scheduler.jobs.load(oldest);
      if (first === undefined) continue;
      feed.emit(jobEvent(first, "attempt.waiting", `waits for a node: ${why}`));
    }
    return waiting.length === 0 ? undefined : now + REPORT_AFTER_MS;
  };
}
