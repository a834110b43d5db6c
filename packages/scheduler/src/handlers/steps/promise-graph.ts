// JavaScript does not tell a promise who waits for it, so Mesh keeps a graph of the promises of one
// execution. `with-hooks.ts` or `without-hooks.ts` builds it, and `awaits.ts` reads it. A *plain*
// promise is one that no operation settles, such as a timer or a query. See
// docs/internals/waits.md.

import { AsyncLocalStorage } from "node:async_hooks";
import { unseen } from "../../model/neutral-context.ts";
import { realTimers } from "../../model/real-timers.ts";
import type { Operation } from "./operation.ts";

export type Combinator = "race" | "any" | "all" | "allSettled";

/**
 * A promise in the graph. A node with a `source` is a *reaction*: an `await` or `then` on that
 * source.
 */
export interface Node {
  kind: "operation" | "plain" | "function" | "await" | "then" | "member" | Combinator;
  readonly graph: Graph;
  readonly region: Region | undefined;
  source?: Node | undefined;
  /** The `await`s and `then`s on this promise that have not run yet. */
  readonly users: Set<Node>;
  /** The `race`, `all` or other combinator to which this reaction passes its source's outcome. */
  into?: Node | undefined;
  /**
   * For a combinator such as `race` or `all`: one reaction for each promise that was passed to it.
   */
  members?: Node[] | undefined;
  /** The operation that this promise stands for, or follows through `then`. */
  operation?: Operation | undefined;
  /** For a `new Promise`: the promise on which its executor has called `then`. */
  wraps?: Node | undefined;
  /**
   * For an `await`, an operation or an async function: the async function that made it, if known.
   */
  owner?: Node | undefined;
  /** Set for a function that has ended as the loser of a race. */
  wasLost?: boolean;
  /** Set for a `then` that does the work of an `await`, as in code that is compiled to ES2016. */
  actsAsAwait?: boolean;
  /** False if the kind was inferred without a stack, or the promise may not be the handler's. */
  isCertain: boolean;
  isSettled: boolean;
  /** Set once anything has awaited the promise or called its `then`. */
  isUsed?: true;
  /** Called when something next does so. */
  onUse?: (() => void)[];
}

/** The code that a promise was created in: the handler itself, or the function of one step. */
export interface Region {
  readonly graph: Graph;
  readonly isStep: boolean;
  operation?: Operation;
  /**
   * Whether every promise of this region gets a node. In a step, that starts with its first wait.
   */
  isDetailed: boolean;
  /** Set for the try of a step that has a timeout, and for one that has failed and is retried. */
  hasTimeout?: boolean;
  isRetried?: boolean;
  /** Set for a step that has made a call after the execution was halted, and so cannot end. */
  isHeld?: boolean;
  /** Set for the try of a step whose function has issued an operation. */
  hasCalls?: boolean;
  /** For a step: its pending awaits of promises from outside the step, each with its start time. */
  readonly blockers: Map<Node, number>;
}

export interface Graph {
  /** Without hooks, the graph has no plain promises. */
  readonly hasHooks?: true;
  /** False if promises were not tracked for a part of this execution, so some may be missing. */
  readonly isComplete: boolean;
  /** Whether the graph is complete, and no allowance can end its tracking. */
  staysComplete?: boolean;
  readonly pending: Map<Node, Promise<unknown> | undefined>;
  /** Each pending node that is plain, and some that no longer are either. */
  plain?: Set<Node>;
  /** The combinators that have settled before all of their members. */
  readonly decided: Node[];
  /**
   * Called when a promise outside any step, such as a timer, wins a race that involves operations.
   */
  onPlainWin?: (race: Node) => void;
}

/** Builds the promise graph of one execution of a handler. */
export interface Watcher {
  readonly graph: Graph;
  /** Runs the handler, or with `region` the function of a step. */
  enter<T>(run: () => T, region?: Region): T;
  currentRegion(): Region | undefined;
  /**
   * Tracks promises from now on, and from the start in later executions of this handler. Returns
   * true if tracking was off until now.
   */
  open(): boolean;
  /** Adds the promise of an operation that the running code has just issued, or of a held call. */
  add(operation: Operation | undefined, promise: Promise<unknown>): Node;
  /** Turns the hooks off while the handler is kept, and keeps the graph as it is for `resume`. */
  pause(): void;
  resume(): void;
  close(): void;
}

/** The step whose function has started the running code. It is known without hooks too. */
export const stepRegions = /* @__PURE__ */ new AsyncLocalStorage<Region>();

/** Shared by the regions outside steps, of which every execution has two. It stays empty. */
const NO_BLOCKERS: Region["blockers"] = /* @__PURE__ */ new Map();

export const newRegion = (graph: Graph, isStep: boolean): Region => ({
  graph,
  isStep,
  isDetailed: !isStep,
  blockers: isStep ? new Map() : NO_BLOCKERS,
});

export function newNode(
  kind: Node["kind"],
  graph: Graph,
  region?: Region,
  promise?: Promise<unknown>,
): Node {
  const node: Node = { kind, graph, region, users: new Set(), isCertain: true, isSettled: false };
  graph.pending.set(node, promise);
  return node;
}

export function markPlain(node: Node): void {
  node.kind = "plain";
  node.graph.plain ??= new Set();
  node.graph.plain.add(node);
}

export function link(reaction: Node, source: Node): void {
  const { region } = reaction;
  reaction.source = source;
  reaction.operation = source.operation;
  source.users.add(reaction);
  source.isUsed = true;
  if (source.onUse) for (const listener of source.onUse.splice(0)) unseen(listener);
  const isPlain = source.kind === "plain" && source.isCertain && !source.wraps;
  if (region?.isStep && source.region !== region && !isPlain)
    region.blockers.set(reaction, realTimers.now());
}

export function unlink(reaction: Node): void {
  reaction.source?.users.delete(reaction);
  reaction.region?.blockers.delete(reaction);
  reaction.source = undefined;
}
