// What a handler awaits, as its promise graph tells.

import type { Call } from "./call.ts";
import type { Graph, Node, Scope } from "./promise-graph.ts";

/**
 * What waits for a promise. `chained`: only callbacks that nothing awaits. `dropped`: a race or
 * `Promise.all` that is over.
 */
export type Use = (typeof USES)[number];
const USES = ["unused", "chained", "dropped", "awaited"] as const;

/** A longer chain of `then` counts as awaited. */
const MAX_DEPTH = 200;

export function useOf(node: Node, depth = 0): Use {
  let rank = 0;
  for (const user of node.users) rank = Math.max(rank, USES.indexOf(useBy(user, depth)));
  return USES[rank] as Use;
}

function useBy(reaction: Node, depth = 0): Use {
  if (reaction.kind === "await" || depth > MAX_DEPTH) return "awaited";
  if (reaction.into?.isSettled) return "dropped";
  const use = useOf(reaction.into ?? reaction, depth + 1);
  if (use === "dropped" || use === "awaited") return use;
  return reaction.actsAsAwait ? "awaited" : "chained";
}

export const isRace = ({ kind }: Node): boolean => kind === "race" || kind === "any";

/** The undecided races that await the promise through `then`, or with `isDeep` through anything. */
export function racesOf(node: Node, isDeep = false, depth = 0): readonly Node[] {
  return [...node.users].flatMap((user) => {
    const { into } = user;
    if (into?.isSettled || depth > MAX_DEPTH) return [];
    const outer = into && !isDeep ? [] : racesOf(into ?? user, isDeep, depth + 1);
    return into && isRace(into) ? [into, ...outer] : outer;
  });
}

export const callsIn = ({ members = [] }: Node): readonly Call[] =>
  members.flatMap(({ call }) => call ?? []);

export interface PlainAwait {
  /** The last reaction that waits for the plain promise. */
  readonly reaction: Node;
  /** Whether the promise is in a race with a call or a branch, as a timer is. */
  readonly isRaced: boolean;
}

/** The pending plain awaits. An incomplete graph leaves uncertain ones to the next run. */
export const plainAwaitsIn = ({ pending, isComplete }: Graph): readonly PlainAwait[] =>
  [...pending.keys()]
    .filter((node) => node.kind === "plain" && !isWrapping(node) && (isComplete || node.isCertain))
    .flatMap((node) => plainAwaitsOf(node));

const isWrapping = ({ wraps }: Node): boolean => (wraps?.users.size ?? 0) > 0;

function plainAwaitsOf(node: Node, depth = 0): readonly PlainAwait[] {
  return [...node.users].flatMap((reaction) => {
    const { into } = reaction;
    if (into?.isSettled) return [];
    const isRaced = into?.kind === "race" && into.members?.some((one) => one.call || isBranch(one));
    const next = into ?? reaction;
    const isLast = isRaced || next.users.size === 0 || depth > MAX_DEPTH;
    return isLast ? [{ reaction, isRaced: isRaced === true }] : plainAwaitsOf(next, depth + 1);
  });
}

/** Whether the function of a step awaits another call. */
export function awaitsCall({ graph, blockers }: Scope): "yes" | "no" | "unknown" {
  const origins = [...blockers.keys()].filter((one) => useBy(one) !== "dropped").map(originOf);
  if (origins.some(({ kind }) => kind === "call")) return "yes";
  // A function of the handler awaits a call, unless it is in a plain await.
  if (origins.length === 0 || plainAwaitsIn(graph).length > 0) return "no";
  return graph.isComplete && origins.some(({ isCertain }) => isCertain) ? "yes" : "unknown";
}

/** The promise at the start of a chain of reactions. */
function originOf(last: Node): Node {
  let node = last;
  while (node.source) node = node.source;
  return node;
}

/** Whether the promise waits for a *branch*: an async function or a callback that has begun. */
export function isBranch(last: Node): boolean {
  const origin = originOf(last);
  const { members, isSettled, kind } = origin;
  if (members) return members.some(isBranch);
  return !isSettled && (kind === "function" || kind === "then" || isWrapping(origin));
}

/** Whether a branch goes on although its race or `Promise.all` is over. */
export const hasLostBranch = ({ decided }: Graph): boolean => decided.some(isBranch);

/** Whether a branch has lost a race, or may lose one, and nothing else then awaits it. */
export function racesBranches({ pending, decided }: Graph): boolean {
  const isLoser = (member: Node): boolean =>
    member.source !== undefined && isBranch(member) && useOf(member.source) !== "awaited";
  // A pool also reacts to the end of each member, to remove it.
  const isPooled = ({ source }: Node): boolean =>
    source?.kind === "then" || [...(source?.users ?? [])].some(({ into }) => into === undefined);
  const races = [...pending.keys()].filter((node) => isRace(node) && isBranch(node));
  return (
    races.some(({ members }) => !members?.every((member) => !member.call && isPooled(member))) ||
    decided.some(({ members }) => members?.some(isLoser))
  );
}
