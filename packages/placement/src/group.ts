import { type Allocation, labelOf, leafAt, suits } from "./allocation.ts";
import { createLoadTree, type LoadTree, leastLoaded, updateLeaf } from "./load-tree.ts";
import type { NodeState, PendingTask, PlacementConstraint } from "./node.ts";

/** The ready nodes that suit a set of constraints and needs. A tree finds the least loaded. */
interface Group {
  /** Positions in ascending order, so that the first name wins between equally loaded nodes. */
  readonly positions: readonly number[];
  readonly leafOf: ReadonlyMap<number, number>;
  readonly tree: LoadTree;
  /** How many of the placed tasks the tree already includes. */
  included: number;
}

/** Groups and label values. Each is made when it is needed for the first time, and then kept. */
export interface Groups {
  readonly byConstraints: Map<string, Group>;
  readonly byLabel: Map<string, ReadonlyMap<string | undefined, readonly number[]>>;
}

export function createGroups(): Groups {
  return { byConstraints: new Map(), byLabel: new Map() };
}

/** The position of the least loaded node that suits the task and has room, or -1. */
export function leastLoadedOf(groups: Groups, allocation: Allocation, task: PendingTask): number {
  const { request } = task;
  const group = groupFor(groups, allocation, task);
  const { placed } = allocation;
  for (; group.included < placed.length; group.included += 1) {
    const position = placed[group.included] as number;
    const leaf = group.leafOf.get(position);
    if (leaf !== undefined) updateLeaf(group.tree, leaf, leafAt(allocation, position));
  }
  const leaf = leastLoaded(group.tree, request.cpuMillicores, request.memoryBytes);
  return group.positions[leaf] ?? -1;
}

function groupFor(groups: Groups, allocation: Allocation, task: PendingTask): Group {
  const { placement: constraints = [], needs = [] } = task;
  const signature = constraints
    .map(({ key, operator, value }) => JSON.stringify([key, operator, value]))
    .concat(needs.map((need) => JSON.stringify(need)))
    .join();
  const known = groups.byConstraints.get(signature);
  if (known !== undefined) return known;
  const positions = candidates(groups, allocation, constraints).filter((position) =>
    suits(allocation.nodes[position] as NodeState, task),
  );
  const group: Group = {
    positions,
    leafOf: new Map(positions.map((position, leaf) => [position, leaf])),
    tree: createLoadTree(positions.map((position) => leafAt(allocation, position))),
    included: allocation.placed.length,
  };
  groups.byConstraints.set(signature, group);
  return group;
}

/** The nodes with the right value for the first `equals` constraint, or all if there is none. */
function candidates(
  { byLabel }: Groups,
  { nodes }: Allocation,
  constraints: readonly PlacementConstraint[],
): readonly number[] {
  const first = constraints.find(({ operator }) => operator === "equals");
  if (first === undefined) return [...nodes.keys()];
  let byValue = byLabel.get(first.key);
  if (byValue === undefined) {
    byValue = positionsByValue(nodes, first.key);
    byLabel.set(first.key, byValue);
  }
  return byValue.get(first.value) ?? [];
}

function positionsByValue(
  nodes: readonly NodeState[],
  key: string,
): ReadonlyMap<string | undefined, readonly number[]> {
  return Map.groupBy(nodes.keys(), (position) => labelOf(nodes[position] as NodeState, key));
}
