import { earliest } from "../../../src/model/collections.ts";
import {
  type Again,
  type Block,
  type Call,
  type Children,
  type Combinator,
  type Expression,
  isPlainStep,
  type Message,
  mailboxOf,
  messagesOf,
  nodesOf,
  type Program,
  type Receive,
  STARTS_AT,
  type Statement,
  type Step,
} from "./programs.ts";

// A discrete-event evaluation of a program that stays in memory. Plain steps and plain awaits take
// no virtual time, so they run at once. Where real timing decides what happens first within an
// instant, the evaluation makes a choice, and it is repeated for every sequence of choices.

/** One run of a step, a child, or a `catch` or `finally` block. */
export interface Run {
  readonly label: string;
  readonly at: number;
  /** What its branch had awaited before the call. */
  readonly seen: string;
}

export interface History {
  readonly runs: readonly Run[];
  /** What the handler returned or threw, and when. */
  readonly end: string;
}

export interface AllowedHistory extends History {
  /** These fall on the instant at which the handler ends or their function loses, and may run once or not at all. */
  readonly optional: readonly Run[];
}

const MAX_EVALUATIONS = 500;

/** The histories that the law allows, or `undefined` if it leaves this program open. */
export function allowedHistories(program: Program): AllowedHistory[] | undefined {
  const histories = new Map<string, AllowedHistory>();
  const prefixes: number[][] = [[]];
  for (const prefix of prefixes) {
    const made: number[] = [];
    const history = evaluate(program, (count) => {
      const choice = prefix[made.length];
      for (let other = 1; choice === undefined && other < count; other++) {
        prefixes.push([...made, other]);
      }
      made.push(choice ?? 0);
      return choice ?? 0;
    });
    if (history === undefined || prefixes.length > MAX_EVALUATIONS) return undefined;
    histories.set(JSON.stringify(history), history);
  }
  return [...histories.values()];
}

/** A value as text, or an error with the classes that it is an instance of. */
interface Outcome {
  readonly text: string;
  readonly classes?: readonly string[];
}

type Settle = (outcome: Outcome) => void;

interface Group {
  readonly kind: Combinator["kind"];
  /** The member that has won the race, or made `Promise.all` reject. */
  decidedBy?: number;
  decidedAt?: number;
}

interface Scope {
  /** The counters of the enclosing loops. */
  readonly key: string;
  readonly seen: string[];
  /** The combinators that can drop a call. An async function hides its calls from them. */
  readonly groups: readonly Group[];
  /** Whether nothing awaits this code any longer. */
  readonly isAbandoned: () => boolean;
  readonly isInLostBranch: () => boolean;
  /** When the function that runs this code has lost a race. It then starts no further call. */
  readonly lostAt?: () => number | undefined;
  /** Whether the code runs in a function that takes part in a race. */
  readonly isRaced?: boolean;
  /** Whether the function that made the call has thrown before it awaited that. */
  readonly isLeftBehind?: () => boolean;
}

interface Wait {
  readonly groups: readonly Group[];
  readonly lostAt: Scope["lostAt"];
  readonly mailbox?: string;
  /** Set for a delay or children. */
  readonly scope?: Scope;
  /** When its message was sent, its time was due, or its children ended. */
  eventAt(): number;
  proceed(): void;
}

interface World {
  now: number;
  /** Whether the law leaves the program open. */
  isOpen: boolean;
  /** The law leaves the program open if any of these holds in the end. */
  readonly doubts: (() => boolean)[];
  /** Set once the handler has thrown, after which a step with a time need not start. */
  hasThrown?: boolean;
  readonly outage: Program["outage"];
  readonly unread: Message[];
  /** The times of all events so far, to detect ties. */
  readonly times: Set<number>;
  readonly runs: (Run &
    Pick<Scope, "lostAt"> & {
      readonly mayBeCut: () => boolean;
      readonly isOpen?: () => boolean;
    })[];
  readonly waits: Set<Wait>;
  /** Outcomes that may decide a combinator, and reach it after an unknown real time. */
  readonly arrivals: Set<() => void>;
  choose<T>(among: readonly T[]): T;
}

function evaluate(program: Program, choose: (count: number) => number): AllowedHistory | undefined {
  const { outage } = program;
  const world: World = {
    now: STARTS_AT,
    isOpen: false,
    doubts: [],
    outage,
    unread: messagesOf(program),
    times: new Set(),
    runs: [],
    waits: new Set(),
    arrivals: new Set(),
    choose: (among) => among[choose(among.length)] as (typeof among)[number],
  };
  for (const { at } of world.unread) noteEvent(world, at);
  for (const at of Object.values(outage ?? {})) noteEvent(world, at);
  for (const node of nodesOf(program.body)) {
    if (node.kind === "step" && node.startAt !== undefined) noteEvent(world, node.startAt);
  }
  world.now = workerAt(world, STARTS_AT);
  let outcome: Outcome | undefined;
  const never = (): boolean => false;
  const scope = { key: "", seen: [], groups: [], isAbandoned: never, isInLostBranch: never };
  runFunction(world, program.body, scope, (result) => {
    outcome = result;
    world.hasThrown = result.classes !== undefined;
  });
  for (runInstant(world); outcome === undefined; runInstant(world)) {
    world.now = workerAt(world, Math.min(...liveWaits(world).map((wait) => wait.eventAt())));
  }
  const last = world.runs.filter(({ at }) => at === world.now);
  // A function that has thrown may or may not have lost its race by then.
  world.isOpen ||= [...world.waits].some(
    ({ scope, lostAt }) => scope?.isLeftBehind?.() && lostAt?.() !== undefined,
  );
  world.isOpen ||= world.doubts.some((holds) => holds());
  if (world.isOpen || last.some((run) => run.isOpen?.())) return undefined;
  // A delay or children that the handler never awaited hold the Job after it has returned.
  // So do those of a loser that has ended, because the Job cannot tell whose they were.
  const isHeld = liveWaits(world).some(
    ({ scope }) => scope?.isInLostBranch() === false || scope?.isLeftBehind?.(),
  );
  if (isHeld && !outcome.classes) return undefined;
  const optional = world.runs.filter(
    (run) => run.lostAt?.() === run.at || (last.includes(run) && run.mayBeCut()),
  );
  return {
    runs: world.runs.filter((run) => run.at <= world.now && !optional.includes(run)),
    optional,
    end: `${world.now}: ${outcome.classes ? "throws" : "returns"} ${outcome.text}`,
  };
}

/** Lets everything happen that can at this instant. */
function runInstant(world: World): void {
  for (;;) {
    const ready = liveWaits(world).filter((wait) => wait.eventAt() <= world.now);
    const first = ready.filter((wait) => !ready.some((other) => precedes(other, wait)));
    if (first.length + world.arrivals.size === 0) return;
    const next = world.choose([...world.arrivals, ...first]);
    if (typeof next === "function") {
      world.arrivals.delete(next);
      next();
    } else {
      world.waits.delete(next);
      next.proceed();
    }
  }
}

const isRace = ({ kind }: Group): boolean => kind === "race" || kind === "any";

/** Among the waits of one race, the earlier event comes first. */
function precedes(a: Wait, b: Wait): boolean {
  const races = a.groups.filter(isRace);
  return a.eventAt() < b.eventAt() && races.some((race) => b.groups.includes(race));
}

/** The waits that no combinator has dropped. */
const liveWaits = ({ waits }: World): Wait[] =>
  [...waits].filter(
    ({ groups, lostAt }) =>
      lostAt?.() === undefined && groups.every(({ decidedBy }) => decidedBy === undefined),
  );

/** The first instant from `at` on at which a worker runs. */
const workerAt = ({ outage }: World, at: number): number =>
  outage && at >= outage.from && at < outage.to ? outage.to : at;

function noteEvent(world: World, at: number): number {
  world.isOpen ||= world.times.has(at);
  world.times.add(at);
  return at;
}

const list = (texts: readonly string[]): string => `[${texts.join(", ")}]`;

function runFunction(world: World, body: Block, outer: Scope, settle: Settle): void {
  const scope = { ...outer, seen: [], groups: [] };
  runBlock(world, body, scope, (error) => settle(error ?? { text: list(scope.seen) }));
}

/** Is called when statements have ended, with the error if they threw. */
type Next = (error?: Outcome) => void;

function runBlock(world: World, [first, ...rest]: Block, scope: Scope, next: Next): void {
  const proceed: Next = (error) => (error ? next(error) : runBlock(world, rest, scope, next));
  if (first === undefined) next();
  else runStatement(world, first, scope, proceed);
}

function runStatement(world: World, node: Statement, scope: Scope, next: Next): void {
  const push: Settle = (outcome) => {
    if (!outcome.classes) scope.seen.push(outcome.text);
    next(outcome.classes && outcome);
  };
  if (node.kind === "await") {
    runExpression(world, node.value, scope, (outcome) => {
      if (node.guard) runGuard(world, node.guard.name, scope, outcome);
      push(outcome);
    });
  }
  if (node.kind === "finally") {
    runBlock(world, node.body, scope, (error) =>
      runBlock(world, node.cleanup, scope, (later) => next(later ?? error)),
    );
  }
  if (node.kind === "again") runAgain(world, node, scope, push);
  if (node.kind === "pause") next();
  if (node.kind === "patched" && scope.lostAt?.() === undefined) next();
  if (node.kind === "loop") {
    const round = (index: number, after: Next): void =>
      runBlock(world, node.body, { ...scope, key: `${scope.key}.${index}` }, after);
    round(0, (error) => (error ? next(error) : round(1, next)));
  }
  if (node.kind === "try") {
    runBlock(world, node.body, scope, (error) => {
      if (!error?.classes?.includes(node.type)) return next(error);
      scope.seen.push(error.text);
      runBlock(world, node.fallback, scope, next);
    });
  }
  if (node.kind === "start") {
    let settled: Outcome | undefined;
    let body: "running" | "ended" | "threw" = "running";
    const isAbandoned = (): boolean => body === "threw" || scope.isAbandoned();
    const isLeftBehind = (): boolean => body === "threw";
    runCall(world, node.call, { ...scope, isAbandoned, isLeftBehind }, (outcome) => {
      settled = outcome;
      if (body === "ended") push(outcome);
    });
    runBlock(world, node.body, scope, (error) => {
      body = error ? "threw" : "ended";
      if (error) next(error);
      else if (settled) push(settled);
    });
  }
}

/** Each block runs once, and only for an outcome of what it guards. */
function runGuard(world: World, name: string, scope: Scope, { text, classes }: Outcome): void {
  const mayBeCut = world.hasThrown ? () => true : scope.isInLostBranch;
  const run = { at: world.now, mayBeCut, lostAt: () => scope.lostAt?.() };
  if (classes) world.runs.push({ ...run, label: `catch ${name}${scope.key}`, seen: text });
  const seen = list(classes ? scope.seen : [...scope.seen, text]);
  world.runs.push({ ...run, label: `finally ${name}${scope.key}`, seen });
}

/** A call that has lost the race is dropped until the body has ended. */
function runAgain(world: World, { call, rival, body }: Again, scope: Scope, settle: Settle): void {
  const groups: Group[] = [];
  let settled: Outcome | undefined;
  let isAwaitedAgain = false;
  const runMember: typeof runExpression = (_, member, inner, settleMember) => {
    if (member !== call) return runExpression(world, member, inner, settleMember);
    groups.push(...inner.groups);
    const isAbandoned = (): boolean => (isAwaitedAgain ? scope : inner).isAbandoned();
    runCall(world, call, { ...inner, groups, isAbandoned }, (outcome) => {
      settled = outcome;
      (isAwaitedAgain ? settle : settleMember)(outcome);
    });
  };
  const afterRace: Settle = (winner) => {
    if (winner.classes) return settle(winner);
    scope.seen.push(winner.text);
    runBlock(world, body, scope, (error) => {
      const outcome = error ?? settled;
      if (outcome) return settle(outcome);
      isAwaitedAgain = true;
      groups.length = 0;
    });
  };
  runCombinator(world, { kind: "race", members: [call, rival] }, scope, afterRace, runMember);
}

function runExpression(world: World, node: Expression, scope: Scope, settle: Settle): void {
  if ("members" in node) runCombinator(world, node, scope, settle);
  else if (node.kind === "branch") runFunction(world, node.body, scope, settle);
  else if (node.kind !== "then") runCall(world, node, scope, settle);
  else {
    runCall(world, node.call, scope, (outcome) =>
      settle(outcome.classes ? outcome : { text: list(["then", outcome.text]) }),
    );
  }
}

function runCombinator(
  world: World,
  node: Combinator,
  scope: Scope,
  settle: Settle,
  runMember = runExpression,
): void {
  const { kind, members } = node;
  const group: Group = { kind };
  const texts: string[] = [];
  const arriving: (() => void)[] = [];
  let left = members.length;
  const hasBranch = members.some((member) => member.kind === "branch");
  for (const [index, member] of members.entries()) {
    const hasLost = (): boolean => (group.decidedBy ?? index) !== index;
    const inner: Scope = {
      ...scope,
      groups: [...scope.groups, group],
      isAbandoned: () => hasLost() || scope.isAbandoned(),
      isInLostBranch: () => (member.kind === "branch" && hasLost()) || scope.isInLostBranch(),
      isRaced: scope.isRaced === true || (member.kind === "branch" && isRace(group)),
      lostAt: () =>
        earliest([
          scope.lostAt?.(),
          member.kind === "branch" && isRace(group) && hasLost() ? group.decidedAt : undefined,
        ]),
    };
    // A function that has thrown leaves its other branches running, unless it has lost by then.
    const mayLeaveBranch = nodesOf(member).filter((part) => part.kind === "branch").length > 1;
    const isTimed = hasBranch || nodesOf(member).some(isPlainStep);
    runMember(world, member, inner, (outcome) => {
      const { text, classes } = outcome;
      if (classes && mayLeaveBranch && member.kind === "branch" && isRace(group)) {
        world.doubts.push(hasLost);
      }
      const decide = (): void => {
        if (group.decidedBy !== undefined) return;
        Object.assign(group, { decidedBy: index, decidedAt: world.now });
        settle(outcome);
      };
      if (group.decidedBy !== undefined) return;
      if (kind === "race" || kind === (classes ? "all" : "any")) {
        if (isTimed) {
          arriving.push(decide);
          return void world.arrivals.add(decide);
        }
        // A plain step that is already running can end before an overdue one.
        const takesTime = nodesOf(member).some((part) => part.kind === "step");
        return world.choose([decide, ...(takesTime ? arriving : [])])();
      }
      texts[index] = text;
      if (--left > 0) return;
      if (kind === "any") settle({ text: `AggregateError${list(texts)}`, classes: ["Error"] });
      else settle({ text: list(texts) });
    });
  }
}

function runCall(world: World, call: Call, scope: Scope, settle: Settle): void {
  if (scope.lostAt?.() !== undefined) return;
  if (call.kind === "step") runStep(world, call, scope, settle);
  if (call.kind === "receive") runReceive(world, call, scope, settle);
  if (call.kind === "children") runChildren(world, call, scope, settle);
}

function runStep(world: World, step: Step, scope: Scope, settle: Settle): void {
  const { name, delay, startAt, tries } = step;
  const seen = list(scope.seen);
  // A `PermanentError` that arrives after the handler has ended may still fail the Job.
  const isOpen = (): boolean => step.throws === "PermanentError" && scope.isAbandoned();
  const waitUntil = (dueAt: number): void =>
    void world.waits.add({
      groups: scope.groups,
      lostAt: scope.lostAt,
      scope,
      eventAt: () => dueAt,
      proceed,
    });
  let failures = 0;
  const proceed = (): void => {
    const label = name + scope.key + (tries ? `/${failures}` : "");
    const throws = tries && failures < tries.failures ? tries.by : step.throws;
    const mayBeCut = world.hasThrown ? () => true : scope.isInLostBranch;
    const at = world.now;
    // In a replay, a racing function's step starts after the stored outcomes, unless it is dropped.
    const lostAt = () =>
      scope.isRaced && scope.groups.some(({ decidedAt }) => decidedAt === at) && scope.isAbandoned()
        ? at
        : scope.lostAt?.();
    world.runs.push({ label, at, seen, mayBeCut, isOpen, lostAt });
    if (throws && tries && failures++ < tries.backoffLimit)
      waitUntil(noteEvent(world, world.now + tries.backoff));
    else if (throws)
      settle({
        text: `${throws}(${label}, ${label})`,
        classes: ["Error", throws.replace("Unlisted", "TypeError")],
      });
    else settle({ text: label });
  };
  const dueAt = delay === undefined ? startAt : noteEvent(world, world.now + delay);
  if (dueAt === undefined) proceed();
  else waitUntil(dueAt);
}

function runReceive(world: World, call: Receive, scope: Scope, settle: Settle): void {
  const { groups, lostAt } = scope;
  const keys = [undefined, (call.isShared || scope.key !== "") && call.name + scope.key];
  const mailbox = mailboxOf(call);
  const dueAt = noteEvent(world, world.now + call.timeout);
  const oldest = () =>
    world.unread.find(({ name, key, at }) => name === mailbox && keys.includes(key) && at < dueAt);
  const proceed = (): void => {
    const message = oldest();
    if (message) {
      // The law does not say which of two waiting calls gets a message without a key.
      world.isOpen ||=
        message.key === undefined && liveWaits(world).some((other) => other.mailbox === mailbox);
      world.unread.splice(world.unread.indexOf(message), 1);
    }
    settle({ text: message?.value ?? "undefined" });
  };
  world.waits.add({ groups, lostAt, mailbox, eventAt: () => oldest()?.at ?? dueAt, proceed });
}

/** The children run until the handler ends, even if the call is dropped or has thrown. */
function runChildren(world: World, call: Children, scope: Scope, settle: Settle): void {
  const jobs = call.jobs.map(({ delay, fails }, index) => {
    const at = workerAt(world, noteEvent(world, world.now + delay));
    return { label: `${call.name}/${index}${scope.key}`, at, fails, index };
  });
  const createdAt = world.now;
  for (const { label, at } of jobs) {
    // A function that loses at the instant of the call may not have created them.
    const lostAt = (): number | undefined => (scope.lostAt?.() === createdAt ? at : undefined);
    world.runs.push({ label, at, seen: "", mayBeCut: () => true, lostAt });
  }
  const failures = jobs.filter(({ fails }) => fails && call.onFailure === "Fail");
  const endsAt =
    failures.length > 0
      ? Math.min(...failures.map(({ at }) => at))
      : Math.max(...jobs.map(({ at }) => at));
  const proceed = (): void => {
    if (failures.length > 0) {
      const { index } = world.choose(failures.filter(({ at }) => at === endsAt));
      const classes = ["Error", "PermanentError", "ChildFailedError"];
      settle({ text: `ChildFailedError(${index})`, classes });
    } else settle({ text: list(jobs.map(({ label, fails }) => (fails ? "failed" : label))) });
  };
  world.waits.add({
    groups: scope.groups,
    lostAt: scope.lostAt,
    scope,
    eventAt: () => endsAt,
    proceed,
  });
}
