import * as fc from "fast-check";

// All times are virtual seconds since the Job was enqueued.

/** When the Job is due, so that a message can be sent before its first run. */
export const STARTS_AT = 10_000;
/** No delay or timeout is longer. */
export const MAX_DURATION = 50_000;

export interface Program {
  readonly body: Block;
  /** No worker runs in this stretch. */
  readonly outage?: { readonly from: number; readonly to: number };
  readonly interruptions: readonly Interruption[];
  /** What an earlier Job of the handler has done in the process of the first run. */
  readonly earlierJob: "waited" | "usedUpAllowance" | null;
  /** In each run, the allowance is used up after this many outcomes and starts of steps. */
  readonly allowanceEndsAfter: number | null;
  /** Whether each later worker is a new process. */
  readonly changesProcess: boolean;
  /** The workers that take turns, each with the handlers that it has kept. Null is a new one. */
  readonly workers: readonly (number | null)[];
  /** Whether each step has an `undo` function. */
  readonly hasUndo: boolean;
}

export interface Interruption {
  readonly kind: "stop" | "loss" | "rateLimit" | "retry";
  /** How many points pass first: starts and ends of steps, outcomes, and writes to the store. */
  readonly after: number;
}

export type Block = readonly Statement[];

export type Statement =
  /** With a `guard`, it has a `catch` and a `finally` block, which only record that they ran. */
  | { readonly kind: "await"; readonly value: Expression; readonly guard?: { name: string } | null }
  | { readonly kind: "pause"; readonly pause: Pause }
  /** No deploy has added it, so it must be true. */
  | { readonly kind: "patched"; readonly name: string }
  | { readonly kind: "loop"; readonly body: Block }
  | { readonly kind: "try"; readonly body: Block; readonly type: Caught; readonly fallback: Block }
  | { readonly kind: "finally"; readonly body: Block; readonly cleanup: Block }
  /** Starts the call, runs the body, and then awaits the call. */
  | { readonly kind: "start"; readonly call: Call; readonly body: Block }
  | Again;

/** Races the call against a rival, runs the body, and then awaits the call again. */
export interface Again {
  readonly kind: "again";
  readonly call: Call;
  readonly rival: Call;
  readonly body: Block;
}

export type Expression =
  | Call
  | Combinator
  | { readonly kind: "then"; readonly call: Call }
  | { readonly kind: "branch"; readonly body: Block };

export interface Combinator {
  readonly kind: "all" | "allSettled" | "race" | "any";
  readonly members: readonly Expression[];
}

export type Call = Step | Receive | Children;

export interface Step {
  readonly kind: "step";
  readonly name: string;
  readonly delay?: number;
  readonly startAt?: number;
  /** The real time that its function takes. */
  readonly takes: Pause | null;
  /** Only the first run throws, so that a repeat changes the result. */
  readonly throws: "TypeError" | "PermanentError" | "Unlisted" | null;
  /** Replaces `throws`: its first `failures` tries fail, by an error or by the step's timeout. */
  readonly tries?: {
    readonly failures: number;
    readonly by: "TypeError" | "StepTimeoutError";
    readonly backoffLimit: number;
    readonly backoff: number;
  };
}

export interface Receive {
  readonly kind: "receive";
  readonly name: string;
  /** Whether it reads the messages named `shared`, with its own name as the key. */
  readonly isShared: boolean;
  readonly timeout: number;
  /** A message with `turn` has the key of the call in that turn of a loop, or outside any loop. */
  readonly sends: readonly { readonly at: number; readonly turn?: "" | ".0" | ".1" | null }[];
}

export interface Children {
  readonly kind: "children";
  readonly name: string;
  readonly jobs: readonly { readonly delay: number; readonly fails: boolean }[];
  readonly onFailure: "Fail" | "Continue";
}

export type Pause = "null" | "setImmediate()" | "setTimeout(1)" | "setTimeout(2)";
type Caught = "Error" | "TypeError" | "PermanentError" | "ChildFailedError";

export interface Message {
  readonly name: string;
  readonly key: string | undefined;
  readonly value: string;
  readonly at: number;
}

export const mailboxOf = ({ isShared, name }: Receive): string => (isShared ? "shared" : name);

/** The messages that are sent to the Job, oldest first. */
export function messagesOf(program: Program): Message[] {
  const receives = nodesOf(program.body).filter((node) => node.kind === "receive");
  return receives
    .flatMap((call) =>
      call.sends.map(({ at, turn = null }) => {
        const key = turn === null ? undefined : call.name + turn;
        return { name: mailboxOf(call), key, value: `m${at}`, at };
      }),
    )
    .sort((a, b) => a.at - b.at);
}

/** All statements and expressions in a part of a program, including that part. */
export function nodesOf(part: unknown): (Statement | Expression)[] {
  if (typeof part !== "object" || part === null) return [];
  const inner = Object.values(part).flatMap(nodesOf);
  return "kind" in part ? [part as Statement | Expression, ...inner] : inner;
}

/** Whether the node is a step that waits for no time. */
export const isPlainStep = (node: Statement | Expression): boolean =>
  node.kind === "step" && (node.delay ?? node.startAt) === undefined;

/** The names of the steps whose refusal, by a rate limit or an outage, is sure to reach the top of the handler. */
export function refusableSteps(nodes: readonly (Statement | Expression)[]): string[] {
  const mayFail = (node: Statement | Expression) =>
    node.kind === "children"
      ? node.jobs.some(({ fails }) => fails)
      : "throws" in node && (node.throws || node.tries);
  const isWait = (node: Expression): boolean => "name" in node && !isPlainStep(node);
  return nodes.flatMap((node) => {
    if (node.kind === "step") return node.tries ? [] : node.name;
    if (node.kind === "await") return refusableSteps([node.value]);
    if (node.kind === "try") return refusableSteps([...node.body, ...node.fallback]);
    if (node.kind === "finally") return refusableSteps(node.cleanup);
    if (node.kind === "all" && !nodesOf(node).some(mayFail)) return refusableSteps(node.members);
    if (node.kind === "race" && node.members.every(isWait)) return refusableSteps(node.members);
    return "body" in node ? refusableSteps(node.body) : [];
  });
}

const is = fc.constant;
const oneOf = <T>(...choices: [weight: number, arbitrary: fc.Arbitrary<T>][]): fc.Arbitrary<T> =>
  fc.oneof(
    { withCrossShrink: true },
    ...choices.map(([weight, arbitrary]) => ({ weight, arbitrary })),
  );
const listOf = <T>(item: fc.Arbitrary<T>, minLength: number, maxLength: number) =>
  fc.array(item, { minLength, maxLength });

const duration = fc.integer({ min: 1, max: 4 });
const pause = fc.constantFrom<Pause>("null", "setImmediate()", "setTimeout(1)", "setTimeout(2)");
const stepFields = {
  kind: is("step"),
  name: is("s"),
  takes: oneOf<Step["takes"]>([2, is(null)], [1, pause]),
  throws: oneOf<Step["throws"]>(
    [5, is(null)],
    [1, fc.constantFrom("TypeError", "PermanentError", "Unlisted")],
  ),
};
const step = fc.record<Step>(stepFields);
const delayedStep = oneOf(
  [3, fc.record<Step>({ ...stepFields, delay: duration })],
  [2, fc.record<Step>({ ...stepFields, startAt: fc.nat(5) })],
);
const triesFields = {
  ...stepFields,
  takes: is(null),
  throws: is(null),
  tries: fc.record({
    failures: fc.nat(3),
    by: fc.constantFrom("TypeError" as const, "StepTimeoutError" as const),
    backoffLimit: fc.nat(2),
    backoff: duration,
  }),
};
const triedStep = oneOf(
  [4, fc.record<Step>(triesFields)],
  [1, fc.record<Step>({ ...triesFields, delay: duration })],
);
const turn = oneOf(
  [6, is(null)],
  [3, is("" as const)],
  [1, fc.constantFrom(".0" as const, ".1" as const)],
);
const receiveWith = (at: fc.Arbitrary<number>, minSends: number) =>
  fc.record<Receive>({
    kind: is("receive"),
    name: is("r"),
    isShared: fc.boolean(),
    timeout: duration,
    sends: listOf(fc.record({ at, turn }), minSends, 2),
  });
const receive = receiveWith(oneOf([1, fc.nat(2)], [1, fc.nat(9)]), 0);
/** Its messages come around its timeout, if it is the first call. */
const closeReceive = receiveWith(fc.integer({ min: 3, max: 6 }), 1);
const children = fc.record<Children>({
  kind: is("children"),
  name: is("c"),
  jobs: listOf(fc.record({ delay: duration, fails: oneOf([4, is(false)], [1, is(true)]) }), 1, 3),
  onFailure: fc.constantFrom("Fail", "Continue"),
});
const call = oneOf<Call>([4, step], [2, delayedStep], [2, triedStep], [3, receive], [1, children]);
const wait = oneOf<Call>([2, delayedStep], [2, receive], [2, closeReceive], [1, children]);

const combinator = (kinds: Combinator["kind"][], member: fc.Arbitrary<Expression>) =>
  fc.record<Combinator>({ kind: fc.constantFrom(...kinds), members: listOf(member, 2, 3) });
const guard = oneOf([1, is(null)], [2, is({ name: "g" })]);
const awaited = (value: fc.Arbitrary<Expression>): fc.Arbitrary<Statement> =>
  fc.record({ kind: is("await"), value, guard });

/** What a race can drop: a call, its `then`, or a `Promise.all` of calls. */
const bare = (of: fc.Arbitrary<Call>) =>
  oneOf<Expression>(
    [5, of],
    [2, fc.record({ kind: is("then"), call: of })],
    [1, combinator(["all"], of)],
  );

const again = (rival: fc.Arbitrary<Call>) =>
  fc.record<Again>({ kind: is("again"), call: wait, rival, body: listOf(awaited(call), 0, 1) });

/** A step that fails, and the fallback that follows it. */
const recovery = fc.record({
  kind: is("try"),
  body: listOf(
    awaited(fc.record<Step>({ ...stepFields, throws: fc.constantFrom("TypeError", "Unlisted") })),
    1,
    1,
  ),
  type: is("TypeError"),
  fallback: listOf(awaited(call), 0, 2),
});

function block(depth: number, maxLength: number): fc.Arbitrary<Block> {
  const simple = oneOf<Statement>(
    [10, awaited(call)],
    [2, fc.record({ kind: is("pause"), pause })],
    [1, is({ kind: "patched", name: "p" })],
  );
  if (depth === 0) return listOf(simple, 1, maxLength);
  const body = block(depth - 1, 2);
  const branch = fc.record({ kind: is("branch"), body: block(depth - 1, depth === 1 ? 3 : 2) });
  const type = fc.constantFrom<Caught>("Error", "TypeError", "PermanentError", "ChildFailedError");
  const statement = oneOf<Statement>(
    [5 * (4 - depth), simple],
    [3, awaited(combinator(["race", "any"], bare(call)))],
    [2, awaited(combinator(["race", "any"], oneOf([1, bare(call)], [3, branch])))],
    [3, awaited(combinator(["all", "allSettled"], oneOf<Expression>([1, call], [2, branch])))],
    [4, fc.record({ kind: is("try"), body, type, fallback: block(0, 2) })],
    [2, fc.record({ kind: is("finally"), body, cleanup: block(0, 2) })],
    [1, fc.record({ kind: is("loop"), body })],
    [1, fc.record({ kind: is("start"), call, body })],
    [2, again(call)],
    [2, recovery],
  );
  return listOf(statement, 1, maxLength);
}

const circumstances = {
  interruptions: is([]),
  earlierJob: fc.constantFrom(null, "waited" as const, "usedUpAllowance" as const),
  allowanceEndsAfter: fc.option(fc.nat(3), { freq: 2 }),
  hasUndo: fc.boolean(),
  changesProcess: oneOf([3, is(false)], [1, is(true)]),
  workers: listOf(oneOf<number | null>([6, fc.nat(2)], [1, is(null)]), 1, 7),
};

/** Handlers of every form, with a worker that is always free. */
export const programs: fc.Arbitrary<Program> = fc
  .record({ body: block(2, 5), ...circumstances })
  .map(numbered);

const raceOrWait = oneOf<Expression>(
  [1, call],
  [2, closeReceive],
  [4, combinator(["race", "any"], bare(wait))],
);

/** Sequences of waits and races, with a stretch without workers that may precede the first run. */
export const programsWithOutage: fc.Arbitrary<Program> = fc
  .record({
    body: listOf(oneOf<Statement>([6, awaited(raceOrWait)], [1, again(wait)]), 1, 3),
    outage: fc
      .tuple(fc.nat(2), fc.integer({ min: 2, max: 7 }))
      .map(([from, length]) => ({ from, to: from + length })),
    ...circumstances,
  })
  .map(numbered);

const interruption = fc.record<Interruption>({
  kind: fc.constantFrom("stop", "loss", "rateLimit", "retry"),
  after: oneOf([3, fc.nat(5)], [1, fc.nat(30)]),
});

/** After a second loss, Jobs are kept apart as suspects, which takes virtual time. */
function withOneLoss(all: readonly Interruption[]): Interruption[] {
  const first = all.findIndex(({ kind }) => kind === "loss");
  return all.filter(({ kind }, index) => kind !== "loss" || index === first);
}

/** A third refusal in a row delays its Job beyond the pause, which takes virtual time too. */
function withTwoRefusals(all: readonly Interruption[]): Interruption[] {
  const [, second = Infinity] = all.flatMap(({ kind }, index) =>
    kind === "rateLimit" ? index : [],
  );
  return all.filter(({ kind }, index) => kind !== "rateLimit" || index <= second);
}

/** A handled failure, and then steps that can be refused. */
const programsWithRecovery: fc.Arbitrary<Program> = fc
  .record({
    body: listOf(oneOf<Statement>([1, recovery], [1, awaited(call)]), 2, 4),
    ...circumstances,
  })
  .map(numbered);

/** Programs of all kinds, with up to three interruptions. */
export const interruptedPrograms: fc.Arbitrary<Program> = fc
  .tuple(
    oneOf([3, programs], [1, programsWithOutage], [1, programsWithRecovery]),
    listOf(interruption, 1, 3).map(withOneLoss).map(withTwoRefusals),
  )
  .map(([program, interruptions]) => ({ ...program, interruptions }));

const TIME_FIELDS = ["delay", "backoff", "startAt", "timeout", "at", "from", "to"];

/** Gives each call its own name, and each time its own residue, which makes ties rare. */
function numbered(program: Program): Program {
  let [names, times] = [0, 0];
  return JSON.parse(JSON.stringify(program), (field, value) => {
    if (field === "name") return `${value}${++names}`;
    if (!TIME_FIELDS.includes(field)) return value;
    return value * STARTS_AT + 1 + (((++times) ** 3 * 37) % 4_999);
  });
}
