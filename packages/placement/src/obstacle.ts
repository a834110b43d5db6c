import { type Allocation, labelOf, missingOffer, satisfies, selects } from "./allocation.ts";
import type { Capacity, NodeState, PendingTask } from "./node.ts";
import type { UnplacedReason } from "./unplaced.ts";

type Count<R extends UnplacedReason> = { -readonly [K in keyof R]: R[K] };
type Elsewhere = Count<Extract<UnplacedReason, { reason: "claimElsewhere" }>>;
type NotOffered = Count<Extract<UnplacedReason, { reason: "notOffered" }>>;
type NotSelected = Count<Extract<UnplacedReason, { reason: "notSelected" }>>;
type Label = Count<Extract<UnplacedReason, { reason: "label" }>>;

/** Why the nodes cannot take the task. Each node is counted once, for the first reason it has. */
export function obstaclesTo(allocation: Allocation, task: PendingTask): readonly UnplacedReason[] {
  if (allocation.nodes.length === 0) return [{ reason: "noNodes", nodes: 0 }];
  const counts = { notReady: 0, cpu: 0, memory: 0 };
  const elsewhere = new Map<string, Elsewhere>();
  const notOffered = new Map<string, NotOffered>();
  const notSelected = new Map<string, NotSelected>();
  const labels = new Map<string, Label>();
  for (const [position, node] of allocation.nodes.entries()) {
    if (!node.isReady) {
      counts.notReady += 1;
      continue;
    }
    const claim = task.claims?.find(
      (each) => (allocation.bound.get(each) ?? position) !== position,
    );
    if (claim !== undefined) {
      const { nodeId } = allocation.nodes[allocation.bound.get(claim) as number] as NodeState;
      count(elsewhere, claim, { reason: "claimElsewhere", nodes: 0, claim, nodeId });
      continue;
    }
    const failed = task.placement?.find((constraint) => !satisfies(node, constraint));
    if (failed !== undefined) {
      const { key } = failed;
      const found = labelOf(node, key);
      const place = found === undefined ? key : `${key}=${found}`;
      const known = found === undefined ? {} : { found };
      count(labels, place, { reason: "label", nodes: 0, key, ...known });
      continue;
    }
    if (!selects(task, node)) {
      const [key = ""] = node.selectors ?? [];
      const selector = `${key}=${labelOf(node, key)}`;
      count(notSelected, selector, { reason: "notSelected", nodes: 0, selector });
      continue;
    }
    const need = missingOffer(node, task);
    if (need !== undefined) {
      count(notOffered, need, { reason: "notOffered", nodes: 0, need });
      continue;
    }
    const free =
      node.capacity.cpuMillicores - (allocation.used[position] as Capacity).cpuMillicores;
    counts[free < task.request.cpuMillicores ? "cpu" : "memory"] += 1;
  }
  return [
    ...some("notReady", counts.notReady),
    ...mostFirst(elsewhere),
    ...mostFirst(labels),
    ...mostFirst(notSelected),
    ...mostFirst(notOffered),
    ...some("cpu", counts.cpu),
    ...some("memory", counts.memory),
  ];
}

function count<R extends { nodes: number }>(counts: Map<string, R>, key: string, first: R): void {
  const known = counts.get(key) ?? first;
  known.nodes += 1;
  counts.set(key, known);
}

function some(reason: "notReady" | "cpu" | "memory", nodes: number): readonly UnplacedReason[] {
  return nodes === 0 ? [] : [{ reason, nodes }];
}

function mostFirst<R extends { nodes: number }>(counts: ReadonlyMap<string, R>): readonly R[] {
  return [...counts.values()].sort((a, b) => b.nodes - a.nodes);
}
