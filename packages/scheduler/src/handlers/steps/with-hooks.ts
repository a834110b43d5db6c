// Builds the promise graph from V8's promise hooks. V8 reports each new promise with the one that
// it follows, and the stack says whether an `await`, a `then` or a combinator has made it.

import { inRegion, running, unseen } from "../../model/neutral-context.ts";
import { realTimers } from "../../model/real-timers.ts";
import { hasLost, isBranch, isRace, useOf } from "./awaits.ts";
import type { Graph, Node, Region, Watcher } from "./promise-graph.ts";
import { link, markPlain, newNode, newRegion, unlink } from "./promise-graph.ts";
import { hasUsableHooks, makersOf, tryHooks } from "./promise-hooks.ts";

const COMBINATOR = /^(race|any|all|allSettled)$/;
/**
 * Reading a stack trace for each new promise is slow, so it stops this many promises after the
 * handler's last step or wait began, unless the outcome of a pending one is still needed.
 */
const MAX_STRETCH = 2_000;
/** How deep in the stack the async function that has issued an operation is looked for. */
const CALLER_FRAMES = 12;
const PROMISES_PER_CHARGE = 100;
/** The least that one execution takes from its handler's allowance of tracked promises. */
const LEAST_PER_EXECUTION = 500;

/**
 * How many more promises the process may create while a handler is tracked with hooks. It becomes
 * infinite once the handler uses a wait.
 */
export interface Allowance {
  promises: number;
}

interface HookedGraph extends Graph {
  isOpen: boolean;
  readonly allowance: Allowance;
  root?: Region;
  /**
   * The region that is assumed for code after an operation, in an async function that began before
   * tracking. No hook reports where that code ends, so some promises in this region may belong to
   * other code.
   */
  presumed?: Region;
  /**
   * The last few combinators (`race`, `all` and the like), newest first. Only `recent[0]` gets new
   * members. The others are kept so that `recent[0]` can be dropped if it was misidentified.
   */
  recent: Node[];
  reactions: number;
  endedOperations: number;
  stacksLeft: number;
  /** True from the end of an operation until the microtasks that follow from it have run. */
  isHandingOver: boolean;
  /**
   * Whether the running code was resumed by a plain promise, such as a timer, and not by an
   * operation.
   */
  isAfterPlain: boolean;
}

interface HookedNode extends Node {
  readonly graph: HookedGraph;
  /** `reactions` and `endedOperations` are the graph's counters at the creation of this promise. */
  reactions?: number;
  endedOperations?: number;
  /** Identifies the code that has called `then` or `new Promise`. */
  site?: string;
  /** Identifies the function in which the promise was created. */
  within?: string;
  /** Whether `source` is a placeholder for a promise whose creation the graph did not see. */
  hasForeignSource?: boolean;
}

/**
 * The property that holds a promise's node or region. A `WeakMap` would be several times slower.
 */
const TAG = /* @__PURE__ */ Symbol("mesh");
type Tagged = Promise<unknown> & { [TAG]?: HookedNode | Region | undefined };
const openGraphs = /* @__PURE__ */ new Set<HookedGraph>();
let promisesSeen = 0;
let stopHooks: (() => void) | undefined;
/** The reaction whose callback is running. */
let current: HookedNode | undefined;
/**
 * `current` if it has resumed a known async function, which has since made only the promises of
 * operations. No other async function can be running then, which saves reading the stack.
 */
let resumed: HookedNode | undefined;
/** The promises of the async functions that have begun in this callback, and not awaited yet. */
const started: HookedNode[] = [];

/**
 * Creates a watcher that uses V8's promise hooks while the handler's allowance lasts. Undefined if
 * the runtime has no usable hooks.
 */
export function watchWithHooks(allowance: Allowance): Watcher | undefined {
  if (!hasUsableHooks()) return undefined;
  const left = allowance.promises - LEAST_PER_EXECUTION;
  const graph: HookedGraph = {
    hasHooks: true,
    isComplete: allowance.promises > 0,
    staysComplete: allowance.promises === Infinity,
    pending: new Map(),
    decided: [],
    isOpen: false,
    allowance,
    recent: [],
    reactions: 0,
    endedOperations: 0,
    stacksLeft: MAX_STRETCH,
    isHandingOver: false,
    isAfterPlain: false,
  };
  graph.root = newRegion(graph, false);
  graph.presumed = newRegion(graph, false);
  if (graph.isComplete) startWatching(graph);
  let isClosed = false;
  const currentRegion = (): Region | undefined =>
    (running.region as Region | undefined)?.graph === graph
      ? (running.region as Region)
      : undefined;
  return {
    graph,
    enter: (run, region) => inRegion(region ?? graph.root, run),
    currentRegion,
    open() {
      allowance.promises = Infinity;
      graph.staysComplete = graph.isComplete;
      return !isClosed && !graph.isOpen && startWatching(graph);
    },
    add(operation, promise: Tagged) {
      const node = Object.assign(newNode("operation", graph, undefined, promise), {
        operation,
        graph,
      });
      promise[TAG] = node;
      Object.setPrototypeOf(promise, OPERATION_PROMISE);
      if (!graph.isOpen) return node;
      graph.stacksLeft = MAX_STRETCH;
      node.owner = resumed ? resumed.owner : innermostOf(makersOf(this.add, CALLER_FRAMES));
      const region = currentRegion();
      if (region) region.isDetailed ||= operation?.mayWait === true;
      // No reset is needed here: the hooks clear this region by the operation's first microtask.
      else if (!graph.isComplete) running.region = graph.presumed;
      return node;
    },
    pause: () => removeHooks(graph),
    resume: () => addHooks(graph),
    close() {
      isClosed = true;
      if (allowance.promises !== Infinity) allowance.promises = Math.min(allowance.promises, left);
      stopWatching(graph);
    },
  };
}

function startWatching(graph: HookedGraph): true {
  addHooks(graph);
  graph.pending.clear();
  return true;
}

function stopWatching(graph: HookedGraph): void {
  // Clearing allocates a new table, also for an empty map.
  if (graph.pending.size > 0) graph.pending.clear();
  removeHooks(graph);
}

function addHooks(graph: HookedGraph): void {
  if (openGraphs.size === 0) stopHooks = tryHooks(HOOKS);
  openGraphs.add(graph);
  graph.isOpen = true;
}

function removeHooks(graph: HookedGraph): void {
  graph.isOpen = false;
  if (!openGraphs.delete(graph) || openGraphs.size > 0) return;
  stopHooks?.();
  after();
}

/**
 * Deducts recent promises from the allowance of each tracked handler, once even if it has several
 * executions, and stops tracking those whose allowance is used up.
 */
function charge(): void {
  for (const one of new Set([...openGraphs].map(({ allowance }) => allowance)))
    one.promises -= PROMISES_PER_CHARGE;
  for (const graph of [...openGraphs].filter(({ allowance }) => allowance.promises <= 0)) {
    // Clear what steps are blocked on, because without hooks nothing would report its end.
    for (const { region } of graph.pending.keys()) region?.blockers.clear();
    stopWatching(graph);
    Object.assign(graph, { isComplete: false, decided: [], recent: [] });
  }
}

/**
 * The prototype of an operation's promise. `await` and `then` read `constructor`, so this getter
 * detects their use while the hooks are off.
 */
const OPERATION_PROMISE: object = /* @__PURE__ */ Object.create(Promise.prototype, {
  constructor: { get: noteUse },
  // biome-ignore lint/suspicious/noThenProperty: unlike `await`, every other use reads it
  then: { get: noteThen, configurable: true },
});

function noteThen(): unknown {
  resumed = undefined;
  return Promise.prototype.then;
}

function noteUse(this: Tagged): PromiseConstructor {
  const node = nodeIn(this[TAG]);
  if (node === undefined || node.graph.isOpen || running.isUnseen) return Promise;
  const callers = makersOf(noteUse, 2).map((frame) => frame.getFunctionName());
  const into = /\b(race|any)\b/.test(`${callers}`) ? newNode("race", node.graph) : undefined;
  if (into) node.graph.allowance.promises = Infinity;
  link(Object.assign(newNode("await", node.graph), { into }), node);
  return Promise;
}

const siteOf = (frame: NodeJS.CallSite | undefined): string =>
  `${frame?.getFileName()}:${frame?.getLineNumber()}:${frame?.getColumnNumber()}`;

const nodeIn = (tag: HookedNode | Region | undefined): HookedNode | undefined =>
  tag && "kind" in tag ? tag : undefined;

const HOOKS = { init, before, after, settled };

function init(promise: Tagged, parent: Tagged | undefined): void {
  if (running.isUnseen) return;
  // Deduct the promises from the allowances in a separate microtask: if `charge` stopped the hooks
  // here, the current region would never be reset.
  if (++promisesSeen % PROMISES_PER_CHARGE === 0) unseen(() => Promise.resolve().then(charge));
  const region = running.region as Region | undefined;
  const tag = parent?.[TAG];
  const known = nodeIn(tag);
  // Ignore a parent from another Job's graph. Two Jobs can await one promise, such as a
  // connection's.
  const source = known?.graph.isOpen && known.graph === (region ?? known).graph ? known : undefined;
  const graph = (source ?? region)?.graph as HookedGraph | undefined;
  if (!graph?.isOpen) return;
  const resumption = resumed;
  resumed = undefined;
  const isDetailed = region?.isDetailed !== false || (source && source.region !== region);
  // With an incomplete graph, a step's await of an unknown promise may depend on a wait, so record
  // it.
  const mayBlock = !graph.isComplete && region?.isStep && parent && (!tag || tag === graph.root);
  promise[TAG] = region;
  if (!isDetailed && !mayBlock) return;

  const node = newNode("function", graph, region, promise) as HookedNode;
  promise[TAG] = node;
  node.reactions = graph.reactions;
  node.endedOperations = graph.endedOperations;
  if (resumption && source?.kind === "operation") {
    const { within, owner } = resumption;
    react(Object.assign(node, { kind: "await", within, owner }), source);
    return;
  }
  const hasStack = Boolean(
    isDetailed && (needsStack(graph) || (parent && current?.actsAsAwait && current.owner)),
  );
  node.isCertain = hasStack && region !== graph.presumed;
  const frames = hasStack ? makersOf(init) : [];
  const builtIns = frames.map((frame) => (frame.getLineNumber() ? "" : frame.getFunctionName()));
  const [maker = "", caller = ""] = builtIns.map((name) => name ?? "");
  const code = frames[builtIns.indexOf("")];
  const file = code?.getFileName() ?? "";
  // The engine itself calls `then` on a promise that an async function returns, with no user frame.
  const hasCaller = code !== undefined && !file.endsWith("/task_queues");
  // A promise that Node.js creates internally counts as plain, however it is chained.
  if (hasCaller && file.startsWith("node:") && !source?.operation) markPlain(node);
  else if (parent !== undefined) {
    node.kind = maker === "then" && hasCaller ? "then" : "await";
    // A parent promise that this step created without a node may belong to an async function that
    // has since issued an operation, so do not take it for a plain promise, such as a timer.
    react(node, source ?? foreignSource(node, region?.isStep && tag === region ? "then" : "plain"));
    if (node.kind === "await" && hasStack) own(node, hasCaller ? code : undefined);
    else if (maker === "then" && COMBINATOR.test(caller)) join(node);
    else if (node.kind === "then" && caller === "") wrap(node, frames.slice(1));
  } else if (maker === "Promise" || maker === "withResolvers") {
    markPlain(Object.assign(node, { site: siteOf(code) }));
  } else if (COMBINATOR.test(maker)) {
    graph.recent = [Object.assign(node, { kind: maker, members: [] }), ...graph.recent.slice(0, 3)];
  } else if (hasCaller && code === frames[0]) {
    started.push(
      Object.assign(node, { within: functionOf(code), owner: innermostOf(frames.slice(1)) }),
    );
  }
}

const functionOf = (frame: NodeJS.CallSite): string =>
  `${frame.getFileName()}:${frame.getEnclosingLineNumber()}:${frame.getEnclosingColumnNumber()}`;

/**
 * The promise of the running async function with this code, which V8 does not report: the one that
 * has just begun, or else the one that has resumed.
 */
const runningIn = (within: string): Node | undefined =>
  started.findLast((one) => one.within === within && !one.isSettled) ??
  (current?.within === within ? current.owner : undefined);

const innermostOf = (frames: readonly NodeJS.CallSite[]): Node | undefined =>
  frames.map((frame) => runningIn(functionOf(frame))).find((owner) => owner !== undefined);

/** Sets the owner of an `await`. Without a frame, the engine resolves a promise with another. */
function own(reaction: HookedNode, frame: NodeJS.CallSite | undefined): void {
  const within = frame && functionOf(frame);
  const owner = within === undefined ? current : runningIn(within);
  // The `await` of a value that is no promise first wraps it in one, which follows the function's.
  if (owner === reaction.source) return;
  Object.assign(reaction, { within, owner });
  if (started.includes(owner as HookedNode)) started.length = started.indexOf(owner as HookedNode);
}

const hasPendingOperation = ({ pending }: Graph, matches = (_: Node): boolean => true): boolean =>
  pending.keys().some((node) => node.kind === "operation" && matches(node));

/**
 * Whether to read the stack for a new promise. That continues while an operation is still needed,
 * because any promise may then be an await in concurrent code.
 */
function needsStack(graph: HookedGraph): boolean {
  if (--graph.stacksLeft === 0 && hasPendingOperation(graph, (node) => useOf(node) !== "dropped"))
    graph.stacksLeft = MAX_STRETCH;
  return graph.stacksLeft > 0;
}

function foreignSource(reaction: HookedNode, kind: "then" | "plain"): HookedNode {
  const { graph, region } = reaction;
  reaction.hasForeignSource = true;
  const node = newNode(kind, graph, kind === "then" ? region : undefined);
  if (kind === "plain") markPlain(node);
  return Object.assign(node, { graph, isCertain: graph.isComplete });
}

function react(reaction: HookedNode, source: HookedNode): void {
  const { graph } = reaction;
  // A pending async function would have awaited something since its creation. If nothing was
  // awaited, the promise is plain, such as one from a native add-on.
  if (source.kind === "function" && source.reactions === graph.reactions) markPlain(source);
  graph.reactions += 1;
  link(reaction, source);
}

function join(member: HookedNode): void {
  const { graph, source } = member;
  // A combinator wraps each non-promise argument in a promise, which looks like a new combinator.
  // Undo that misreading.
  if (source?.members?.length === 0 && source === graph.recent[0]) {
    Object.assign(source, { kind: "function", members: undefined });
    graph.recent.shift();
  }
  const [into] = graph.recent;
  // In a step whose promises are not all tracked, the combinator has no node, so treat this as an
  // await.
  const isKnown = into !== undefined && into.region === member.region && !into.isSettled;
  Object.assign(member, isKnown ? { kind: "member", into } : { kind: "await" });
  if (isKnown) into.members?.push(member);
  // Only hooks see all of a race that involves operations, so they stay on for its handler.
  const isOuterRace = isKnown && isRace(into) && !into.region?.isStep;
  if (isOuterRace && hasPendingOperation(graph)) graph.allowance.promises = Infinity;
}

/**
 * Recognizes a `then` that stands for an `await` in code compiled to ES2016. There an async
 * function is a `new Promise`: its first `await` is a `then` in the executor, and each later one is
 * the same `then`, called from the previous callback.
 */
function wrap(then: HookedNode, callers: readonly NodeJS.CallSite[]): void {
  then.site = siteOf(callers[0]);
  const builtIn = callers.findIndex((frame) => !frame.getLineNumber());
  const { source, graph } = then;
  const waitFor = (wrapper: Node | undefined): void => {
    Object.assign(then, { owner: wrapper, actsAsAwait: true });
    if (wrapper) wrapper.wraps = source;
  };
  if (callers[builtIn]?.getFunctionName() === "Promise") {
    const site = siteOf(callers[builtIn + 1]);
    const made = [...graph.pending.keys()].filter((node) => (node as HookedNode).site === site);
    // Search after a microtask, when the promises of inner async functions no longer look plain.
    const find = (): void =>
      waitFor(made.findLast(({ kind, wraps }) => kind === "plain" && !wraps));
    unseen(() => Promise.resolve().then(find));
  } else if (current?.site === then.site) waitFor(current.owner);
}

function before(promise: Tagged): void {
  const tag = promise[TAG];
  current = nodeIn(tag);
  started.length = 0;
  const isKnown = current?.kind === "await" && current.within && current.graph.isComplete;
  resumed = isKnown && current?.owner ? current : undefined;
  running.region = current ? current.region : tag;
  if (current === undefined) return;
  const { source, graph } = current;
  endReaction(current);
  // Code that resumes because an operation has ended certainly belongs to the handler.
  if (current.region === graph.presumed)
    running.region = graph.isHandingOver ? graph.root : undefined;
  if (source?.kind === "plain" && !graph.isHandingOver) graph.isAfterPlain = true;
  // A callback for a promise without a source means that it was resolved with another promise.
  if (source === undefined && current.kind === "plain") current.kind = "function";
  current.operation = undefined;
  if (current.kind === "await") graph.pending.delete(current);
}

function after(): void {
  running.region = undefined;
  current = undefined;
  resumed = undefined;
}

function settled(promise: Tagged): void {
  const node = nodeIn(promise[TAG]);
  if (node === undefined) return;
  const { graph, members } = node;
  node.wasLost = node.kind === "function" && hasLost(node);
  if (isWonByPlain(node)) graph.onPlainWin?.(node);
  node.isSettled = true;
  graph.pending.delete(node);
  endReaction(node);
  if (node.kind === "operation") {
    graph.endedOperations += 1;
    Object.assign(graph, { isAfterPlain: false, isHandingOver: true });
    realTimers.nextTick(() => Object.assign(graph, { isHandingOver: false }));
  }
  if (members?.some(({ source }) => source)) graph.decided.push(node);
}

/**
 * Whether a plain promise is deciding this race against an operation, or a function that issues
 * operations.
 */
function isWonByPlain(race: HookedNode): boolean {
  const { graph, members = [] } = race;
  if (!isRace(race) || !graph.isAfterPlain || race.region?.isStep) return false;
  if (!members.some(({ source }) => source)) return false;
  const mayHaveOperations =
    race.endedOperations !== graph.endedOperations || hasPendingOperation(graph);
  return members.some(({ operation }) => operation) || (mayHaveOperations && isBranch(race));
}

function endReaction(reaction: HookedNode): void {
  const { source, graph, hasForeignSource } = reaction;
  // A promise that the graph did not see being created is known to have settled only from its
  // reaction.
  if (source && hasForeignSource) graph.pending.delete(source);
  // The reaction ran although its source is pending. So it awaited a non-promise value, and the
  // source is the promise of the async function itself.
  else if (source?.kind === "plain" && !source.isSettled) source.kind = "function";
  unlink(reaction);
}
