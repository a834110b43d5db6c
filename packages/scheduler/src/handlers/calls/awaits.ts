// What a handler awaits. JavaScript does not tell a promise who waits for it, so this file asks the
// engine: V8 reports each new promise with the one that it follows, and the stack says whether an
// `await`, a `then` or a combinator such as `Promise.race` made it. That gives a graph, from which
// it is read whether a call is still needed, and whether a branch is in a *plain* await, one of
// anything but a call. No other file inspects promises. See docs/internals/waits.md.

import { AsyncLocalStorage } from "node:async_hooks";
import * as v8 from "node:v8";
import { framesBelow, isHandlerFrame } from "../../model/handler-frame.ts";
import { inScope, running } from "../../model/neutral-context.ts";

/** `dropped`: its race or `all` is over. `chained`: it has only callbacks that nothing awaits. */
export type Use = (typeof USES)[number];
const USES = ["unused", "chained", "dropped", "awaited"] as const;

/** A `Promise.race` or `any`, with the calls among its members. */
export interface Race<Call> {
  readonly kind: string;
  readonly calls: readonly Call[];
}

/** The awaits of one run of a handler. */
export interface Awaits<Call> {
  /** False if the handler was not watched from its first line. */
  isComplete(): boolean;
  /** Runs the handler. */
  enter<T>(run: () => T): T;
  /** Runs the function of a step, whose plain awaits are its own business. */
  enterStep<T>(call: Call, run: () => T): T;
  /** Returns the promise that the handler gets for a call. */
  add(call: Call, promise: Promise<unknown>): Promise<unknown>;
  /** Keeps the handler watched from now on, in later runs too. */
  noteWait(): void;
  useOf(call: Call): Use;
  /** Whether the function of a step is running. */
  isInStep(): boolean;
  /** The undecided races of which the call is a member. */
  racesOf(call: Call): readonly Race<Call>[];
  /** Whether the function of this step awaits another call. */
  isBlocked(call: Call): boolean;
  /** `raced` if all plain awaits are members of races with calls or branches, as a timer is. */
  plainAwait(): "none" | "raced" | "awaited";
  /** Leaves out the lines of code that are in a plain await now, in later runs too. */
  ignorePlainAwaits(): void;
  /** Whether a whole branch goes on although its race or `all` is over. */
  hasLostBranch(): boolean;
  /** Whether a plain await has decided a race that involved calls. */
  hasPlainWinner(): boolean;
  /** Keeps the rejections that follow from being reported as unhandled. */
  markHandled(): void;
  close(): void;
}

type Combinator = "race" | "any" | "all" | "allSettled";
const COMBINATOR = /^(race|any|all|allSettled)$/;

/** A promise. One with a `source` is a reaction, which waits for that. */
interface Node {
  kind: "call" | "plain" | "function" | "await" | "then" | "member" | Combinator;
  readonly graph: Graph;
  readonly scope: Scope | undefined;
  source?: Node | undefined;
  /** The reactions that have not run. */
  readonly users: Set<Node>;
  /** The combinator of a member. */
  into?: Node | undefined;
  /** Those of a combinator. */
  members?: Node[];
  /** The call that it is, or follows through `then`. */
  call?: unknown;
  /** The promise that the executor of a `new Promise` has subscribed to. */
  wraps?: Node;
  /** The file that made a plain promise. */
  file?: string | undefined;
  /** The line and column of a reaction. */
  site?: string;
  /** The graph's counters when it was made. */
  readonly awaits: number;
  readonly endedCalls: number;
  isSettled: boolean;
  /** Stands for a promise that the graph did not see being made, for one reaction. */
  isForeign?: true;
}

/** The handler, or the function of one step. */
interface Scope {
  readonly graph: Graph;
  readonly isStep: boolean;
  /**
   * Whether the stack is read for each promise, which is slow. In a step, that begins with its
   * first wait. In the handler, it pauses during a long stretch of code without calls.
   */
  isDetailed: boolean;
  /** A step's reactions to what is outside it. */
  readonly blockers: Node[];
}

interface Graph {
  isOpen: boolean;
  /** How many more promises of the process it outlasts, unless the handler waits. */
  budget: number;
  readonly pending: Map<Node, Promise<unknown> | undefined>;
  /** The libraries that run the handler's functions, as p-limit does. Their promises are no I/O. */
  readonly wrappers: Set<string | undefined>;
  /** The combinators that are over, and had pending members then. */
  readonly decided: Node[];
  /** The newest combinators and plain promises, which their members and executors follow. */
  recent: Node[];
  /** The source of the newest reaction, if it looked like a native promise. */
  native?: Node | undefined;
  awaits: number;
  endedCalls: number;
  /** How many promises the handler has made since its last call. */
  sinceCall: number;
  /** Whether a plain await, rather than a call, has let the running code go on. */
  isAfterPlain: boolean;
  hasPlainWinner: boolean;
}

/** For how many promises of the process a handler is watched, unless it waits. */
const TRIAL = { promises: 10_000, leastPerRun: 500 };
/** A handler that names one of these is watched from its first run on. */
const WAITS = /\b(receive|children)\b|\bstep\b.*\b(delaySeconds|startAt)\b/s;
/** After this many promises without a call, the handler's own are no longer examined. */
const MAX_STRETCH = 2_000;

/** What a process has learned about a handler. */
interface Profile {
  /** The initial `budget` of its next graph. */
  budget: number;
  /** The sites of the plain awaits that have outlasted their time. */
  readonly ignored: Set<string | undefined>;
}

const profiles = /* @__PURE__ */ new WeakMap<object, Profile>();

/** `own` is the user's function, if the handler wraps that. */
export function profileOf(handler: object, own: object = handler): Profile {
  const known = profiles.get(handler);
  if (known !== undefined) return known;
  const budget = WAITS.test(String(own)) ? Infinity : TRIAL.promises;
  return profiles.set(handler, { budget, ignored: new Set() }).get(handler) as Profile;
}

/**
 * Hooks slow every promise of the process, so a handler that does not wait is watched only in its
 * first runs. Undefined after those.
 */
export function watchAwaits<Call>(handler: object): Awaits<Call> | undefined {
  return profileOf(handler).budget === 0 ? undefined : awaitsOf(handler, true);
}

/** `isFromStart` is false for a handler that is already running. */
export function awaitsOf<Call>(handler: object, isFromStart: boolean): Awaits<Call> {
  const profile = profileOf(handler);
  const graph = newGraph(profile.budget);
  const root: Scope = { graph, isStep: false, isDetailed: true, blockers: [] };
  const calls = new Map<Call, Node>();
  const steps = new Map<Call, Scope>();
  const hasHooks = open(graph);
  let isComplete = isFromStart || !hasHooks;
  let isClosed = false;
  const plainAwaits = (): readonly PlainAwait[] =>
    plainNodes(graph)
      .flatMap((node) => plainAwaitsOf(node))
      .filter(({ site }) => !profile.ignored.has(site));
  const within = <T>(scope: Scope, run: () => T): T =>
    hasHooks ? inScope(scope, run) : storage.run(scope, run);
  return {
    isComplete: () => isComplete && (graph.isOpen || !hasHooks),
    enter: (run) => within(root, run),
    enterStep(call, run) {
      const scope: Scope = { graph, isStep: true, isDetailed: false, blockers: [] };
      steps.set(call, scope);
      return within(scope, run);
    },
    noteWait() {
      graph.budget = Infinity;
      profile.budget = Infinity;
      isComplete &&= graph.isOpen || !hasHooks;
      if (hasHooks && !isClosed) open(graph);
      const scope = currentScope();
      if (scope?.graph === graph) scope.isDetailed = true;
    },
    add(call, promise) {
      const node = Object.assign(newNode("call", graph, undefined, promise), { call });
      calls.set(call, node);
      root.isDetailed = true;
      graph.sinceCall = 0;
      if (!hasHooks) return observed(promise, node);
      if (graph.isOpen) for (const file of librariesOnStack()) graph.wrappers.add(file);
      return promise;
    },
    useOf: (call) => (calls.has(call) ? useOf(calls.get(call) as Node) : "awaited"),
    racesOf: (call) => racesOf(calls.get(call)).map((race) => viewOf(race) as Race<Call>),
    isInStep: () => currentScope()?.isStep === true,
    isBlocked(call) {
      const blockers = steps.get(call)?.blockers ?? [];
      const open = blockers.filter((one) => one.source && useBy(one) !== "dropped");
      if (open.some((one) => originOf(one).kind === "call")) return true;
      // A function of the handler waits for a call, unless it is in a plain await.
      return open.length > 0 && plainNodes(graph).every((node) => plainAwaitsOf(node).length === 0);
    },
    plainAwait() {
      const found = plainAwaits();
      if (found.length === 0) return "none";
      return found.every(({ isRaced }) => isRaced) ? "raced" : "awaited";
    },
    ignorePlainAwaits() {
      for (const { site } of plainAwaits()) profile.ignored.add(site);
    },
    hasLostBranch: () => graph.decided.some(isBranch),
    hasPlainWinner: () => graph.hasPlainWinner,
    markHandled: () =>
      unseen(() => {
        for (const [node, promise] of graph.pending) {
          if (promise && node.kind !== "plain") Promise.prototype.then.call(promise, null, ignore);
        }
      }),
    close() {
      if (!isClosed && profile.budget !== Infinity) {
        profile.budget = Math.max(0, Math.min(profile.budget, graph.budget) - TRIAL.leastPerRun);
      }
      isClosed = true;
      close(graph);
    },
  };
}

const ignore = (): void => {};

function newGraph(budget: number): Graph {
  return {
    isOpen: false,
    budget,
    pending: new Map(),
    wrappers: new Set(),
    decided: [],
    recent: [],
    awaits: 0,
    endedCalls: 0,
    sinceCall: 0,
    isAfterPlain: false,
    hasPlainWinner: false,
  };
}

// Reading the graph

/** A longer chain of `then` counts as awaited. */
const MAX_DEPTH = 200;

function useOf(node: Node, depth = 0): Use {
  let rank = 0;
  for (const user of node.users) rank = Math.max(rank, USES.indexOf(useBy(user, depth)));
  return USES[rank] as Use;
}

function useBy(reaction: Node, depth = 0): Use {
  if (reaction.kind === "await" || depth > MAX_DEPTH) return "awaited";
  if (reaction.into?.isSettled) return "dropped";
  const use = useOf(reaction.into ?? reaction, depth + 1);
  return use === "unused" ? "chained" : use;
}

const isRace = ({ kind }: Node): boolean => kind === "race" || kind === "any";

function racesOf(node: Node | undefined, depth = 0): readonly Node[] {
  return [...(node?.users ?? [])].flatMap((user) => {
    if (user.into === undefined) return depth > MAX_DEPTH ? [] : racesOf(user, depth + 1);
    return isRace(user.into) && !user.into.isSettled ? [user.into] : [];
  });
}

const views = /* @__PURE__ */ new WeakMap<Node, Race<unknown>>();

/** The same object for each member, so that callers can use it as a key. */
function viewOf(race: Node): Race<unknown> {
  const calls = (): unknown[] => race.members?.flatMap(({ call }) => call ?? []) ?? [];
  const view = views.get(race) ?? { kind: race.kind, calls: calls() };
  views.set(race, view);
  return view;
}

function plainNodes({ pending, wrappers }: Graph): readonly Node[] {
  return [...pending.keys()].filter(
    ({ kind, wraps, file }) =>
      kind === "plain" && wraps?.isSettled !== false && !wrappers.has(file),
  );
}

/** The last reaction that waits for a plain promise. */
interface PlainAwait {
  readonly site: string | undefined;
  readonly isRaced: boolean;
}

function plainAwaitsOf(node: Node, depth = 0): readonly PlainAwait[] {
  return [...node.users].flatMap((user) => {
    const { into, site } = user;
    if (into?.isSettled) return [];
    const isRaced = into?.kind === "race" && into.members?.some((one) => one.call || isBranch(one));
    const next = into ?? user;
    const isLast = isRaced || next.users.size === 0 || depth > MAX_DEPTH;
    return isLast ? [{ site, isRaced: isRaced === true }] : plainAwaitsOf(next, depth + 1);
  });
}

/** The promise at the start of a chain of reactions. */
function originOf(last: Node): Node {
  let node = last;
  while (node.source) node = node.source;
  return node;
}

/** Whether it waits for an async function or a callback that has begun. */
function isBranch(last: Node): boolean {
  const { members, isSettled, kind } = originOf(last);
  return members ? members.some(isBranch) : !isSettled && (kind === "function" || kind === "then");
}

// Building the graph

/** The node of each promise, or only its scope if that is not detailed. */
const nodes = /* @__PURE__ */ new WeakMap<object, Node | Scope>();
const openGraphs = /* @__PURE__ */ new Set<Graph>();
let stopHooks: (() => void) | undefined;
let isUnseen = false;
let count = 0;
/** The budgets are charged after this many promises. */
const BATCH = 100;

/** Whether the runtime has promise hooks, and their stacks are as this file expects. */
function probeHooks(): boolean {
  let maker: string | null | undefined;
  const probe = (): void => {
    maker ??= makersOf(probe)[0]?.getFunctionName();
  };
  try {
    const stop = v8.promiseHooks.createHook({ init: probe });
    void Promise.race([]);
    stop();
  } catch {
    return false;
  }
  return maker === "race";
}

/** False if the runtime has no usable promise hooks. */
function open(graph: Graph): boolean {
  if (stopHooks === undefined && !probeHooks()) return false;
  stopHooks ??= v8.promiseHooks.createHook({ init, before, after, settled }) as () => void;
  graph.isOpen = true;
  openGraphs.add(graph);
  return true;
}

function close(graph: Graph): void {
  graph.isOpen = false;
  graph.pending.clear();
  if (!openGraphs.delete(graph) || openGraphs.size > 0) return;
  stopHooks?.();
  stopHooks = undefined;
  running.scope = undefined;
}

/** Hides the promises that `run` makes. */
export function unseen<T>(run: () => T): T {
  const outer = isUnseen;
  isUnseen = true;
  try {
    return inScope(undefined, run);
  } finally {
    isUnseen = outer;
  }
}

const currentScope = (): Scope | undefined =>
  (running.scope as Scope | undefined) ?? storage.getStore();

function newNode(
  kind: Node["kind"],
  graph: Graph,
  scope: Scope | undefined,
  promise?: Promise<unknown>,
): Node {
  const { awaits, endedCalls } = graph;
  const node: Node = { kind, graph, scope, users: new Set(), awaits, endedCalls, isSettled: false };
  if (promise) nodes.set(promise, node);
  graph.pending.set(node, promise);
  return node;
}

function nodeOf(promise: object | undefined): Node | undefined {
  const found = promise && nodes.get(promise);
  return found && "kind" in found ? found : undefined;
}

/** With other hooks on, as for an `AsyncLocalStorage`, Node.js adds a frame of its own. */
function makersOf(hook: (...values: never[]) => void): readonly NodeJS.CallSite[] {
  return framesBelow(hook, 5).filter(
    (frame) => !frame.isAsync() && frame.getFileName() !== "node:internal/promise_hooks",
  );
}

function init(promise: Promise<unknown>, parent: Promise<unknown> | undefined): void {
  if (++count % BATCH === 0) chargeBudgets();
  if (isUnseen) return;
  const scope = running.scope as Scope | undefined;
  const known = nodeOf(parent);
  // Two Jobs can await one promise, such as that of a shared connection.
  const source = known?.graph.isOpen && known.graph === (scope ?? known).graph ? known : undefined;
  const graph = source?.graph ?? scope?.graph;
  if (!graph?.isOpen) return;
  if (source === undefined && !scope?.isDetailed) return void nodes.set(promise, scope as Scope);
  if (scope?.isStep === false && ++graph.sinceCall % MAX_STRETCH === 0) pauseDetail(scope);

  const frames = makersOf(init);
  const builtIns = frames.map((frame) => (frame.getLineNumber() ? "" : frame.getFunctionName()));
  const [maker = "", caller = ""] = builtIns.map((name) => name ?? "");
  const code = frames.find((frame) => frame.getLineNumber());
  const file = code?.getFileName() ?? "";
  // A promise that is returned from an async function gets its `then` from the engine.
  const hasCaller = builtIns.includes("") && !file.endsWith("/task_queues");
  const node = newNode("function", graph, scope, promise);
  // What Node.js does inside is one plain await, however many promises it takes.
  const isInternal = hasCaller && file.startsWith("node:") && !source?.call;
  if (isInternal || (!parent && (maker === "Promise" || maker === "withResolvers"))) {
    Object.assign(node, { kind: "plain", file });
    if (!isInternal) remember(node);
  } else if (parent === undefined) {
    if (COMBINATOR.test(maker)) remember(Object.assign(node, { kind: maker, members: [] }));
    const from = frames[1]?.getFileName();
    if (maker === "" && isLibrary(from) && !isLibrary(file)) graph.wrappers.add(from);
  } else {
    node.kind = maker === "then" && hasCaller ? "then" : "await";
    node.site = `${file}:${code?.getLineNumber()}:${code?.getColumnNumber()}`;
    // One that was not examined may be an async function that has since made a call.
    const isOwn = nodes.get(parent) === scope;
    link(node, source ?? foreignNode(isOwn ? "then" : "plain", graph));
    if (maker === "then" && COMBINATOR.test(caller)) join(node);
    else if (builtIns.includes("Promise")) wrap(node);
  }
}

const foreignNode = (kind: Node["kind"], graph: Graph): Node =>
  Object.assign(newNode(kind, graph, undefined), { isForeign: true });

/** It resumes with the next call. Beside a call, each promise may be another branch's await. */
function pauseDetail(scope: Scope): void {
  const { pending } = scope.graph;
  if ([...pending.keys()].some((node) => node.kind === "call" && useOf(node) !== "dropped")) return;
  scope.isDetailed = false;
  scope.graph.recent = [];
}

function remember(node: Node): void {
  node.graph.recent = [node, ...node.graph.recent.slice(0, 3)];
}

function link(reaction: Node, source: Node): void {
  const { graph, scope } = reaction;
  // An `await` of another value first wraps it in a promise, which names the async function.
  if (source.kind === "await" && graph.native) graph.native.kind = "function";
  // A pending async function has awaited something. So this is a promise of a native add-on.
  graph.native = source.kind === "function" && source.awaits === graph.awaits ? source : undefined;
  if (graph.native) graph.native.kind = "plain";
  graph.awaits += 1;
  Object.assign(reaction, { source, call: source.call });
  source.users.add(reaction);
  if (scope?.isStep && source.kind !== "plain" && !source.isForeign && source.scope !== scope) {
    scope.blockers.push(reaction);
  }
}

function join(member: Node): void {
  const { graph, source } = member;
  // A combinator makes a promise of each other value, which looks like a combinator itself.
  if (source?.members?.length === 0 && source === graph.recent[0]) {
    Object.assign(source, { kind: "function", members: undefined });
    graph.recent.shift();
  }
  const into = graph.recent.find(({ members }) => members);
  // A scope that is not detailed has no node for its combinator.
  const isKnown = into !== undefined && into.scope === member.scope && !into.isSettled;
  Object.assign(member, isKnown ? { kind: "member", into } : { kind: "await" });
  if (isKnown) into.members?.push(member);
}

function wrap({ graph, source }: Node): void {
  const wrapper = graph.recent.find((node) => node.kind === "plain" && node !== source);
  if (wrapper && source) wrapper.wraps ??= source;
}

function before(promise: Promise<unknown>): void {
  const found = nodes.get(promise);
  running.scope = found && "kind" in found ? found.scope : found;
  if (found === undefined || !("kind" in found)) return;
  const { source, graph } = found;
  if (source?.kind === "plain" && !source.wraps) graph.isAfterPlain = true;
  // Without a source, it has been resolved with another promise, which it now follows.
  if (source === undefined && found.kind === "plain") found.kind = "function";
  found.call = undefined;
  if (found.kind === "await") graph.pending.delete(found);
  unlink(found);
}

function after(): void {
  running.scope = undefined;
}

function settled(promise: Promise<unknown>): void {
  const node = nodeOf(promise);
  if (node === undefined) return;
  const { graph, members } = node;
  node.isSettled = true;
  graph.pending.delete(node);
  unlink(node);
  if (node.kind === "call") {
    graph.endedCalls += 1;
    graph.isAfterPlain = false;
  }
  if (!members?.some(({ source }) => source)) return;
  graph.decided.push(node);
  if (!isRace(node) || !graph.isAfterPlain || node.scope?.isStep) return;
  const mayHaveCalls = (): boolean =>
    node.endedCalls < graph.endedCalls ||
    [...graph.pending.keys()].some(({ kind }) => kind === "call");
  graph.hasPlainWinner ||= members.some(({ call }) => call) || (isBranch(node) && mayHaveCalls());
}

function unlink(reaction: Node): void {
  const { source, graph } = reaction;
  source?.users.delete(reaction);
  // The end of a promise from elsewhere shows only here.
  if (source?.isForeign) {
    source.isSettled = true;
    graph.pending.delete(source);
  }
  reaction.source = undefined;
}

function chargeBudgets(): void {
  for (const graph of openGraphs) {
    graph.budget -= BATCH;
    if (graph.budget <= 0) close(graph);
  }
}

const isLibrary = (file: string | null | undefined): file is string =>
  file?.includes("node_modules") === true;

/** The files of the packages between the handler and its call. */
function librariesOnStack(): readonly string[] {
  const frames = framesBelow(librariesOnStack, 16);
  const end = frames.findIndex(isHandlerFrame);
  const files = frames.slice(0, end < 0 ? undefined : end).map((frame) => frame.getFileName());
  return files.filter((file) => isLibrary(file) && file !== files[0]) as string[];
}

// Bun and Deno have no promise hooks. There the promise of a call reports its own use, through what
// the language specifies: `await` reads its `constructor`, and a combinator then passes built-in
// functions to its `then`, the same for each member whose end would also be its own.

const storage = /* @__PURE__ */ new AsyncLocalStorage<Scope>();
const combinators = /* @__PURE__ */ new WeakMap<object, Node>();

type Callback = ((value: unknown) => unknown) | null | undefined;

function observed(promise: Promise<unknown>, node: Node): Promise<unknown> {
  const { graph } = node;
  const then = (...callbacks: [Callback, Callback]): Promise<unknown> =>
    unseen(() => Promise.prototype.then.apply(promise, callbacks));
  const react = (kind: "await" | "then"): Node => {
    const reaction = newNode(kind, graph, currentScope());
    link(reaction, node);
    const end = (): void => unlink(reaction);
    then(end, end);
    return reaction;
  };
  let lastAwait: Node | undefined;
  const prototype = {
    // biome-ignore lint/suspicious/noThenProperty: it overrides that of a promise
    then(onValue: Callback, onError: Callback): Promise<unknown> {
      if (!isBuiltIn(onValue) || !isBuiltIn(onError)) {
        return observed(then(onValue, onError), react("then"));
      }
      if (lastAwait) unlink(lastAwait);
      const into = joinByCallbacks(react("then"), onValue, onError);
      const endsWith = (other: Combinator) => (): void => {
        into.isSettled ||= into.kind === "race" || into.kind === other;
      };
      then(endsWith("any"), endsWith("all"));
      return then(onValue, onError);
    },
    // The inherited one would pass built-in functions to `then`.
    finally: (onEnd: () => void): Promise<unknown> =>
      observed(then(undefined, undefined).finally(onEnd), react("then")),
    get constructor(): PromiseConstructor {
      if (!isUnseen) lastAwait = react("await");
      return Promise;
    },
  };
  graph.pending.set(node, promise);
  return Object.setPrototypeOf(promise, Object.setPrototypeOf(prototype, Promise.prototype));
}

function joinByCallbacks(member: Node, resolve: object, reject: object): Node {
  const [byResolve, byReject] = [combinators.get(resolve), combinators.get(reject)];
  const into = byResolve ?? byReject ?? newNode("allSettled", member.graph, undefined);
  if (byResolve ?? byReject) into.kind = byResolve && byReject ? "race" : byReject ? "all" : "any";
  // Its own promise is not observed.
  if (into.users.size === 0) link(newNode("await", member.graph, undefined), into);
  combinators.set(resolve, into).set(reject, into);
  into.members = [...(into.members ?? []), Object.assign(member, { kind: "member", into })];
  return into;
}

const isBuiltIn = (callback: Callback): callback is NonNullable<Callback> =>
  callback?.name === "" && String(callback).includes("[native code]");
