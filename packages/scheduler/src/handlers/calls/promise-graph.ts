// JavaScript does not tell a promise who waits for it, so Mesh keeps a graph of the promises of one
// run. `with-hooks.ts` or `without-hooks.ts` builds it, and `awaits.ts` reads it. A *plain* promise
// is one that no call settles, such as a timer or a query. See docs/internals/waits.md.

import { realTimers } from "../../model/real-timers.ts";
import type { Call } from "./call.ts";

export type Combinator = "race" | "any" | "all" | "allSettled";

/** A promise. A node with a `source` is a *reaction*, which waits for that source. */
export interface Node {
  kind: "call" | "plain" | "function" | "await" | "then" | "member" | Combinator;
  readonly graph: Graph;
  readonly scope: Scope | undefined;
  source?: Node | undefined;
  /** The reactions to this promise that have not run. */
  readonly users: Set<Node>;
  /** The combinator to which this reaction passes the outcome of its source. */
  into?: Node | undefined;
  /** A combinator's reactions to the promises that were passed to it. */
  members?: Node[] | undefined;
  /** The call that this promise stands for, or follows through `then`. */
  call?: Call | undefined;
  /** The promise to which the executor of this `new Promise` has subscribed. */
  wraps?: Node | undefined;
  /** Set for a `then` that does the work of an `await`, as in code that is compiled to ES2016. */
  actsAsAwait?: boolean;
  /** False if the kind was inferred without a stack, or the promise may not be the handler's. */
  isCertain: boolean;
  isSettled: boolean;
  /** Set once the promise has had a reaction. */
  isUsed?: true;
}

/** The handler, or the function of one step. */
export interface Scope {
  readonly graph: Graph;
  readonly isStep: boolean;
  /** Whether each of its promises gets a node. In a step, that begins with the first wait. */
  isDetailed: boolean;
  /** A step's pending reactions to promises from outside that step, and when each began. */
  readonly blockers: Map<Node, number>;
}

export interface Graph {
  /** False if a part of the run was not watched, so that the graph may lack a branch. */
  readonly isComplete: boolean;
  readonly pending: Map<Node, Promise<unknown> | undefined>;
  /** The combinators that have settled before all of their members. */
  readonly decided: Node[];
  /** Whether a plain promise has decided a race that involved calls. */
  hasPlainWinner: boolean;
}

/** Builds the graph of one run. */
export interface Watcher {
  readonly graph: Graph;
  /** Runs the handler, or with `scope` the function of a step. */
  enter<T>(run: () => T, scope?: Scope): T;
  currentScope(): Scope | undefined;
  /** Watches this run from now on, and later ones throughout. True if it was not being watched. */
  open(): boolean;
  /** Adds the promise of a call, which the running code has just made. */
  add(call: Call, promise: Promise<unknown>): Node;
  close(): void;
}

export const newScope = (graph: Graph, isStep: boolean): Scope => ({
  graph,
  isStep,
  isDetailed: !isStep,
  blockers: new Map(),
});

export function newNode(
  kind: Node["kind"],
  graph: Graph,
  scope?: Scope,
  promise?: Promise<unknown>,
): Node {
  const node: Node = { kind, graph, scope, users: new Set(), isCertain: true, isSettled: false };
  graph.pending.set(node, promise);
  return node;
}

export function link(reaction: Node, source: Node): void {
  const { scope } = reaction;
  reaction.source = source;
  reaction.call = source.call;
  source.users.add(reaction);
  source.isUsed = true;
  const isPlain = source.kind === "plain" && source.isCertain && !source.wraps;
  if (scope?.isStep && source.scope !== scope && !isPlain)
    scope.blockers.set(reaction, realTimers.now());
}

export function unlink(reaction: Node): void {
  reaction.source?.users.delete(reaction);
  reaction.scope?.blockers.delete(reaction);
  reaction.source = undefined;
}
