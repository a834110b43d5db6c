/** An amount of cpu and memory. */
export interface Capacity {
  /** Thousandths of a core: 500 is half a core. */
  readonly cpuMillicores: number;
  readonly memoryBytes: number;
}

/**
 * A condition on a node: its label must have this value, or must not have it. A node without the
 * label satisfies every `not_equals`.
 */
export interface PlacementConstraint {
  readonly key: string;
  readonly operator: "equals" | "not_equals";
  readonly value: string;
}

/** A task without a node. Leave out tasks that are suspended or may not start yet. */
export interface PendingTask {
  readonly taskId: string;
  readonly request: Capacity;
  /** The node must satisfy all of these. */
  readonly placement?: readonly PlacementConstraint[] | undefined;
  /** The names of the task's volume claims. They must be unique across all namespaces. */
  readonly claims?: readonly string[] | undefined;
  /** The node must offer all of these. Each is shown as it is, as in "does not offer a GPU". */
  readonly needs?: readonly string[] | undefined;
  /** Nodes to use only if no other can take the task. The last of them is used last. */
  readonly avoid?: readonly string[] | undefined;
}

/** A node, as it is when the tasks are placed. */
export interface NodeState {
  readonly nodeId: string;
  readonly isReady: boolean;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly capacity: Capacity;
  /** The sum of the requests of all live tasks on the node. */
  readonly used: Capacity;
  /** What tasks can name in `needs`. */
  readonly offers?: readonly string[] | undefined;
  /** If present, the node takes only tasks with an `equals` constraint on one of these labels. */
  readonly selectors?: readonly string[] | undefined;
  /** The names of the volume claims that are bound to this node. */
  readonly claims?: readonly string[] | undefined;
}
