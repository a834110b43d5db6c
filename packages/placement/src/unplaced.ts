/**
 * Why a number of nodes cannot take a task. Each node is counted once, for the first of these
 * reasons that applies to it.
 */
export type UnplacedReason =
  | { readonly reason: "noNodes"; readonly nodes: 0 }
  | { readonly reason: "notReady"; readonly nodes: number }
  /** The task's volume claim is bound to another node: `nodeId`. */
  | {
      readonly reason: "claimElsewhere";
      readonly nodes: number;
      readonly claim: string;
      readonly nodeId: string;
    }
  /** The label does not satisfy a constraint. `found` is its value, absent without such a label. */
  | {
      readonly reason: "label";
      readonly nodes: number;
      readonly key: string;
      readonly found?: string;
    }
  /** The node takes only tasks that select it, for example with `selector`, a `key=value`. */
  | { readonly reason: "notSelected"; readonly nodes: number; readonly selector: string }
  | { readonly reason: "notOffered"; readonly nodes: number; readonly need: string }
  /** Not enough cpu is free. */
  | { readonly reason: "cpu"; readonly nodes: number }
  | { readonly reason: "memory"; readonly nodes: number };

/** A task that no node can take now, with the reasons and the number of nodes for each. */
export interface Unplaced {
  readonly taskId: string;
  readonly reasons: readonly UnplacedReason[];
}

/** The reasons in words, as in "3 nodes: 2 lack memory, 1 has zone=b". */
export function explainUnplaced(reasons: readonly UnplacedReason[]): string {
  const total = reasons.reduce((sum, { nodes }) => sum + nodes, 0);
  if (total === 0) return "there are no nodes";
  const heading = total === 1 ? "1 node" : `${total} nodes`;
  return `${heading}: ${reasons.map(explainReason).join(", ")}`;
}

function explainReason(reason: UnplacedReason): string {
  const { nodes } = reason;
  const one = nodes === 1;
  switch (reason.reason) {
    case "noNodes":
      return "there are no nodes";
    case "notReady":
      return `${nodes} ${one ? "is" : "are"} not ready`;
    case "claimElsewhere":
      return `${nodes} ${one ? "lacks" : "lack"} claim ${reason.claim}, bound to ${reason.nodeId}`;
    case "label":
      return reason.found === undefined
        ? `${nodes} ${one ? "has" : "have"} no label ${reason.key}`
        : `${nodes} ${one ? "has" : "have"} ${reason.key}=${reason.found}`;
    case "notSelected":
      return `${nodes} ${one ? "takes" : "take"} only Jobs placed on ${reason.selector}`;
    case "notOffered":
      return `${nodes} ${one ? "does" : "do"} not offer ${reason.need}`;
    case "cpu":
      return `${nodes} ${one ? "lacks" : "lack"} cpu`;
    case "memory":
      return `${nodes} ${one ? "lacks" : "lack"} memory`;
  }
}
