// Builds the promise graph from V8's promise hooks. V8 reports each new promise with the one that
// it follows, and the stack says whether an `await`, a `then` or a combinator has made it.

import { inScope, running, unseen } from "../../model/neutral-context.ts";
import { hasUsableHooks, makersOf, tryHooks } from "../../model/promise-hooks.ts";
import { realTimers } from "../../model/real-timers.ts";
import { isBranch, isRace, useOf } from "./awaits.ts";
import type { Graph, Node, Scope, Watcher } from "./promise-graph.ts";
import { link, newNode, newScope, unlink } from "./promise-graph.ts";

const COMBINATOR = /^(race|any|all|allSettled)$/;
/** Reading a stack is slow, so that pauses after this many promises while no call is needed. */
const MAX_STRETCH = 2_000;
const PROMISES_PER_CHARGE = 100;
/** What a run costs at least, so that the allowance lasts for a limited number of runs. */
const LEAST_PER_RUN = 500;

/** For how many more promises of the process a handler is watched. A wait makes it infinite. */
export interface Allowance {
  promises: number;
}

interface HookedGraph extends Graph {
  isOpen: boolean;
  readonly allowance: Allowance;
  root?: Scope;
  /**
   * The scope of the code after a call in a branch that began unwatched. No hook reports where that
   * code ends, so some promises in this scope may belong to others.
   */
  presumed?: Scope;
  /** The newest combinators, which their members follow. */
  recent: Node[];
  reactions: number;
  endedCalls: number;
  stacksLeft: number;
  /** True from the end of a call until the microtasks that follow from it have run. */
  isHandingOver: boolean;
  /** Whether a plain promise, rather than a call, has let the running code go on. */
  isAfterPlain: boolean;
}

interface HookedNode extends Node {
  readonly graph: HookedGraph;
  /** The graph's counters when the promise was made. */
  reactions?: number;
  endedCalls?: number;
  /** Identifies the code that has called `then` or `new Promise`. */
  site?: string;
  /** The `new Promise` for which this `then` waits. */
  wrapper?: Node | undefined;
  /** Whether the source stands for a promise that the graph did not see being made. */
  hasForeignSource?: boolean;
}

/** A promise has its node, or only its scope, as a field: a `WeakMap` is several times slower. */
const TAG = /* @__PURE__ */ Symbol("mesh");
type Tagged = Promise<unknown> & { [TAG]?: HookedNode | Scope | undefined };
const openGraphs = /* @__PURE__ */ new Set<HookedGraph>();
let promisesSeen = 0;
let stopHooks: (() => void) | undefined;
/** The reaction whose callback is running. */
let current: HookedNode | undefined;

/** The hooks are on while the allowance lasts. Undefined if the runtime has no usable hooks. */
export function watchWithHooks(allowance: Allowance): Watcher | undefined {
  if (!hasUsableHooks()) return undefined;
  const left = allowance.promises - LEAST_PER_RUN;
  const graph: HookedGraph = {
    isComplete: allowance.promises > 0,
    pending: new Map(),
    decided: [],
    hasPlainWinner: false,
    isOpen: false,
    allowance,
    recent: [],
    reactions: 0,
    endedCalls: 0,
    stacksLeft: MAX_STRETCH,
    isHandingOver: false,
    isAfterPlain: false,
  };
  graph.root = newScope(graph, false);
  graph.presumed = newScope(graph, false);
  if (graph.isComplete) startWatching(graph);
  let isClosed = false;
  const currentScope = (): Scope | undefined =>
    (running.scope as Scope | undefined)?.graph === graph ? (running.scope as Scope) : undefined;
  return {
    graph,
    enter: (run, scope) => inScope(scope ?? graph.root, run),
    currentScope,
    open() {
      allowance.promises = Infinity;
      return !isClosed && !graph.isOpen && startWatching(graph);
    },
    add(call, promise: Tagged) {
      const node = Object.assign(newNode("call", graph, undefined, promise), { call, graph });
      promise[TAG] = node;
      Object.setPrototypeOf(promise, CALL_PROMISE);
      if (!graph.isOpen) return node;
      graph.stacksLeft = MAX_STRETCH;
      const scope = currentScope();
      if (scope) scope.isDetailed ||= call.mayWait;
      // The call's own first microtask ends this scope at the latest.
      else if (!graph.isComplete) running.scope = graph.presumed;
      return node;
    },
    close() {
      isClosed = true;
      if (allowance.promises !== Infinity) allowance.promises = Math.min(allowance.promises, left);
      stopWatching(graph);
    },
  };
}

function startWatching(graph: HookedGraph): true {
  if (openGraphs.size === 0) stopHooks = tryHooks(HOOKS);
  openGraphs.add(graph);
  graph.isOpen = true;
  graph.pending.clear();
  return true;
}

function stopWatching(graph: HookedGraph): void {
  graph.isOpen = false;
  graph.pending.clear();
  if (!openGraphs.delete(graph) || openGraphs.size > 0) return;
  stopHooks?.();
  after();
}

/** Concurrent runs of a handler share its allowance, which is charged once. */
function charge(): void {
  for (const one of new Set([...openGraphs].map(({ allowance }) => allowance)))
    one.promises -= PROMISES_PER_CHARGE;
  for (const graph of [...openGraphs].filter(({ allowance }) => allowance.promises <= 0)) {
    // No hook would report the end of what a step awaits.
    for (const { scope } of graph.pending.keys()) scope?.blockers.clear();
    stopWatching(graph);
    Object.assign(graph, { isComplete: false, decided: [], recent: [] });
  }
}

/** While the hooks are off, a call's promise notes its own use: each one reads `constructor`. */
const CALL_PROMISE: object = /* @__PURE__ */ Object.create(Promise.prototype, {
  constructor: { get: noteUse },
});

function noteUse(this: Tagged): PromiseConstructor {
  const node = nodeIn(this[TAG]);
  if (node === undefined || node.graph.isOpen || running.isUnseen) return Promise;
  const callers = makersOf(noteUse, 2).map((frame) => frame.getFunctionName());
  const into = /\b(race|any)\b/.test(`${callers}`) ? newNode("race", node.graph) : undefined;
  link(Object.assign(newNode("await", node.graph), { into }), node);
  return Promise;
}

const siteOf = (frame: NodeJS.CallSite | undefined): string =>
  `${frame?.getFileName()}:${frame?.getLineNumber()}:${frame?.getColumnNumber()}`;

const nodeIn = (tag: HookedNode | Scope | undefined): HookedNode | undefined =>
  tag && "kind" in tag ? tag : undefined;

const HOOKS = { init, before, after, settled };

function init(promise: Tagged, parent: Tagged | undefined): void {
  if (running.isUnseen) return;
  // The charge gets its own microtask, because a running scope would outlast stopped hooks.
  if (++promisesSeen % PROMISES_PER_CHARGE === 0) unseen(() => Promise.resolve().then(charge));
  const scope = running.scope as Scope | undefined;
  const tag = parent?.[TAG];
  const known = nodeIn(tag);
  // Two Jobs can await one promise, such as that of a shared connection.
  const source = known?.graph.isOpen && known.graph === (scope ?? known).graph ? known : undefined;
  const graph = (source ?? scope)?.graph as HookedGraph | undefined;
  if (!graph?.isOpen) return;
  const isDetailed = scope?.isDetailed !== false || (source && source.scope !== scope);
  // An incomplete graph cannot tell whether such a promise is that of a function which waits.
  const mayBlock = !graph.isComplete && scope?.isStep && parent && (!tag || tag === graph.root);
  promise[TAG] = scope;
  if (!isDetailed && !mayBlock) return;

  const node = newNode("function", graph, scope, promise) as HookedNode;
  promise[TAG] = node;
  node.reactions = graph.reactions;
  node.endedCalls = graph.endedCalls;
  const hasStack = Boolean(isDetailed && (needsStack(graph) || (parent && current?.wrapper)));
  node.isCertain = hasStack && scope !== graph.presumed;
  const frames = hasStack ? makersOf(init) : [];
  const builtIns = frames.map((frame) => (frame.getLineNumber() ? "" : frame.getFunctionName()));
  const [maker = "", caller = ""] = builtIns.map((name) => name ?? "");
  const code = frames[builtIns.indexOf("")];
  const file = code?.getFileName() ?? "";
  // A promise that is returned from an async function gets its `then` from the engine.
  const hasCaller = code !== undefined && !file.endsWith("/task_queues");
  // What Node.js does inside is one plain await, however many promises it takes.
  if (hasCaller && file.startsWith("node:") && !source?.call) node.kind = "plain";
  else if (parent !== undefined) {
    node.kind = maker === "then" && hasCaller ? "then" : "await";
    // A promise of a step that had no node may be an async function that has since made a call.
    react(node, source ?? foreignSource(node, scope?.isStep && tag === scope ? "then" : "plain"));
    if (maker === "then" && COMBINATOR.test(caller)) join(node);
    else if (node.kind === "then" && caller === "") wrap(node, frames.slice(1));
  } else if (maker === "Promise" || maker === "withResolvers") {
    Object.assign(node, { kind: "plain", site: siteOf(code) });
  } else if (COMBINATOR.test(maker)) {
    graph.recent = [Object.assign(node, { kind: maker, members: [] }), ...graph.recent.slice(0, 3)];
  }
}

const pendingCalls = ({ pending }: Graph): readonly Node[] =>
  [...pending.keys()].filter(({ kind }) => kind === "call");

/** Beside a call that is needed, each promise may be another branch's await. */
function needsStack(graph: HookedGraph): boolean {
  if (--graph.stacksLeft === 0 && pendingCalls(graph).some((call) => useOf(call) !== "dropped"))
    graph.stacksLeft = MAX_STRETCH;
  return graph.stacksLeft > 0;
}

function foreignSource(reaction: HookedNode, kind: "then" | "plain"): HookedNode {
  const { graph, scope } = reaction;
  reaction.hasForeignSource = true;
  const node = newNode(kind, graph, kind === "then" ? scope : undefined);
  return Object.assign(node, { graph, isCertain: graph.isComplete });
}

function react(reaction: HookedNode, source: HookedNode): void {
  const { graph } = reaction;
  // A pending async function has awaited something. Otherwise the promise is, say, an add-on's.
  if (source.kind === "function" && source.reactions === graph.reactions) source.kind = "plain";
  graph.reactions += 1;
  link(reaction, source);
}

function join(member: HookedNode): void {
  const { graph, source } = member;
  // A combinator makes a promise of each other value, which looks like a combinator itself.
  if (source?.members?.length === 0 && source === graph.recent[0]) {
    Object.assign(source, { kind: "function", members: undefined });
    graph.recent.shift();
  }
  const [into] = graph.recent;
  // A scope that is not detailed has no node for its combinator.
  const isKnown = into !== undefined && into.scope === member.scope && !into.isSettled;
  Object.assign(member, isKnown ? { kind: "member", into } : { kind: "await" });
  if (isKnown) into.members?.push(member);
}

/**
 * Compiled to ES2016, an async function is a `new Promise`. Its first `await` is a `then` in the
 * executor, and each later `await` is that same `then`, called from the callback of the last.
 */
function wrap(then: HookedNode, callers: readonly NodeJS.CallSite[]): void {
  then.site = siteOf(callers[0]);
  const builtIn = callers.findIndex((frame) => !frame.getLineNumber());
  const { source, graph } = then;
  const waitFor = (wrapper: Node | undefined): void => {
    Object.assign(then, { wrapper, actsAsAwait: true });
    if (wrapper) wrapper.wraps = source;
  };
  if (callers[builtIn]?.getFunctionName() === "Promise") {
    const site = siteOf(callers[builtIn + 1]);
    const made = [...graph.pending.keys()].filter((node) => (node as HookedNode).site === site);
    // After a microtask, an inner function that has returned a promise no longer looks plain.
    const find = (): void =>
      waitFor(made.findLast(({ kind, wraps }) => kind === "plain" && !wraps));
    unseen(() => Promise.resolve().then(find));
  } else if (current?.site === then.site) waitFor(current.wrapper);
}

function before(promise: Tagged): void {
  const tag = promise[TAG];
  current = nodeIn(tag);
  running.scope = current ? current.scope : tag;
  if (current === undefined) return;
  const { source, graph } = current;
  endReaction(current);
  // Code that the end of a call has resumed is certainly the handler's.
  if (current.scope === graph.presumed)
    running.scope = graph.isHandingOver ? graph.root : undefined;
  if (source?.kind === "plain" && !graph.isHandingOver) graph.isAfterPlain = true;
  // Without a source, the promise has been resolved with another one, which it now follows.
  if (source === undefined && current.kind === "plain") current.kind = "function";
  current.call = undefined;
  if (current.kind === "await") graph.pending.delete(current);
}

function after(): void {
  running.scope = undefined;
  current = undefined;
}

function settled(promise: Tagged): void {
  const node = nodeIn(promise[TAG]);
  if (node === undefined) return;
  const { graph, members } = node;
  node.isSettled = true;
  graph.pending.delete(node);
  endReaction(node);
  if (node.kind === "call") {
    graph.endedCalls += 1;
    Object.assign(graph, { isAfterPlain: false, isHandingOver: true });
    realTimers.nextTick(() => Object.assign(graph, { isHandingOver: false }));
  }
  if (!members?.some(({ source }) => source)) return;
  graph.decided.push(node);
  if (!isRace(node) || !graph.isAfterPlain || node.scope?.isStep) return;
  const mayHaveCalls = node.endedCalls !== graph.endedCalls || pendingCalls(graph).length > 0;
  graph.hasPlainWinner ||= members.some(({ call }) => call) || (mayHaveCalls && isBranch(node));
}

function endReaction(reaction: HookedNode): void {
  const { source, graph, hasForeignSource } = reaction;
  // The end of a foreign promise shows only in its reaction.
  if (source && hasForeignSource) graph.pending.delete(source);
  // An `await` of another value wraps it in a promise, whose parent is the running async function.
  else if (source?.kind === "plain" && !source.isSettled) source.kind = "function";
  unlink(reaction);
}
