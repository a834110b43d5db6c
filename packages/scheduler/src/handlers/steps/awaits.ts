// Queries on a handler's promise graph, which tell what the handler is awaiting. The terms are
// defined in `promise-graph.ts`.

import type { Operation } from "./operation.ts";
import type { Graph, Node, Region } from "./promise-graph.ts";

/**
 * How a promise is used. `chained`: only by callbacks that nothing awaits. `dropped`: by a race or
 * `Promise.all` that has already settled.
 */
export type Use = (typeof USES)[number];
const USES = ["unused", "chained", "dropped", "awaited"] as const;

/** The deepest chain of promises that is followed. A longer one counts as awaited. */
const MAX_DEPTH = 200;

export function useOf(node: Node, depth = 0): Use {
  let rank = 0;
  for (const user of node.users) rank = Math.max(rank, USES.indexOf(useBy(user, depth)));
  const use = USES[rank] as Use;
  return node.kind === "operation" && use !== "awaited" && isOwnerLost(node, depth + 1)
    ? "dropped"
    : use;
}

function useBy(reaction: Node, depth = 0): Use {
  if (depth > MAX_DEPTH) return "awaited";
  if (isOwnerLost(reaction, depth + 1)) return "dropped";
  if (reaction.kind === "await") return "awaited";
  if (reaction.into?.isSettled) return "dropped";
  const use = useOf(reaction.into ?? reaction, depth + 1);
  if (use === "dropped" || use === "awaited") return use;
  return reaction.actsAsAwait ? "awaited" : "chained";
}

/**
 * Whether the promise has lost a race, or was created by a function that has, and nothing else
 * awaits it.
 */
export function hasLost(node: Node, depth = 0): boolean {
  if (node.graph.decided.length === 0 || depth > MAX_DEPTH) return false;
  const isLost = (user: Node): boolean =>
    user.into?.isSettled ? isRace(user.into) : hasLost(user.into ?? user.owner ?? user, depth + 1);
  const rest = [...node.users].filter((user) => !isLost(user));
  const isLoser = node.wasLost || rest.length < node.users.size || isOwnerLost(node, depth + 1);
  return isLoser && rest.every((user) => useBy(user, depth + 1) !== "awaited");
}

const isOwnerLost = ({ owner }: Node, depth = 0): boolean =>
  owner !== undefined && hasLost(owner, depth);

/**
 * Whether the operation was issued by an async function that has lost a race, and nothing awaits
 * it.
 */
export const isInLoser = (node: Node): boolean => isOwnerLost(node) && useOf(node) === "dropped";

export const isRace = ({ kind }: Node): boolean => kind === "race" || kind === "any";

/**
 * The unsettled races that wait for this promise, directly or through `then` and `await`. With
 * `isDeep`, also those that wait through another combinator, such as `Promise.all`.
 */
export function racesOf(node: Node, isDeep = false, depth = 0): readonly Node[] {
  return [...node.users].flatMap((user) => {
    const { into } = user;
    if (into?.isSettled || depth > MAX_DEPTH) return [];
    const outer = into && !isDeep ? [] : racesOf(into ?? user.owner ?? user, isDeep, depth + 1);
    return into && isRace(into) ? [into, ...outer] : outer;
  });
}

export const operationsIn = ({ members = [] }: Node): readonly Operation[] =>
  members.flatMap(({ operation }) => operation ?? []);

export interface PlainAwait {
  /** The last link in the chain of `then`s and `await`s that waits for the plain promise. */
  readonly reaction: Node;
  /**
   * Whether the promise races against an operation or an async function, as a timeout timer does.
   */
  readonly isRaced: boolean;
}

/**
 * The pending awaits of plain promises, such as timers and queries outside any step. If the graph
 * is incomplete, promises of uncertain kind are left out.
 */
export const plainAwaitsIn = (graph: Graph): readonly PlainAwait[] =>
  plainIn(graph)
    .filter((node) => !isWrapping(node) && (graph.isComplete || node.isCertain))
    .flatMap((node) => plainAwaitsOf(node));

/** Whether a plain promise is pending, awaited or not. */
export const hasPlain = (graph: Graph): boolean => !plainIn(graph).every(isWrapping);

/** The pending plain promises. */
export function plainIn({ plain, pending }: Graph): readonly Node[] {
  if (!plain?.size) return [];
  for (const node of plain) if (node.kind !== "plain" || !pending.has(node)) plain.delete(node);
  return [...plain];
}

const isWrapping = ({ wraps }: Node): boolean => (wraps?.users.size ?? 0) > 0;

function plainAwaitsOf(node: Node, depth = 0): readonly PlainAwait[] {
  return [...node.users].flatMap((reaction) => {
    const { into } = reaction;
    if (into?.isSettled) return [];
    const isRaced =
      into?.kind === "race" && into.members?.some((one) => one.operation || isBranch(one));
    const next = into ?? reaction;
    const isLast = isRaced || next.users.size === 0 || depth > MAX_DEPTH;
    return isLast ? [{ reaction, isRaced: isRaced === true }] : plainAwaitsOf(next, depth + 1);
  });
}

/** Whether the function of a step awaits another operation. */
export function awaitsOperation({ graph, blockers }: Region): "yes" | "no" | "unknown" {
  const origins = [...blockers.keys()].filter((one) => useBy(one) !== "dropped").map(originOf);
  if (origins.some(({ kind }) => kind === "operation")) return "yes";
  // The step awaits a promise from outside itself. That promise depends on an operation, unless the
  // handler is waiting for a plain promise, such as a timer.
  if (origins.length === 0 || plainAwaitsIn(graph).length > 0) return "no";
  return graph.isComplete && origins.some(({ isCertain }) => isCertain) ? "yes" : "unknown";
}

/** The promise at the start of a chain of `then`s and `await`s. */
function originOf(last: Node): Node {
  let node = last;
  while (node.source) node = node.source;
  return node;
}

/**
 * Whether the promise waits for a *branch*: an async function or callback that is still running.
 */
export function isBranch(last: Node): boolean {
  const origin = originOf(last);
  const { members, isSettled, kind } = origin;
  if (members) return members.some(isBranch);
  return !isSettled && (kind === "function" || kind === "then" || isWrapping(origin));
}

/** Whether an async function still runs although the `Promise.all` around it has rejected. */
export const hasLostBranch = ({ decided }: Graph): boolean =>
  decided.some((node) => !isRace(node) && isBranch(node));
