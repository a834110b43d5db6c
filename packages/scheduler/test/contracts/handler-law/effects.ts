import {
  ChildFailedError,
  RateLimitError,
  type StepContext,
  StepTimeoutError,
} from "../../../src/index.ts";
import type { Run } from "./oracle.ts";
import { type Interruption, nodesOf, type Program, refusableSteps, type Step } from "./programs.ts";

// Records the runs of steps and children, and interrupts the handler. An interruption takes no
// virtual time, and a run that it may repeat is recorded once, so the oracle needs to know of none.

/** What the effects need of the scheduler that runs them. */
export interface Host {
  /** In seconds since the Job was enqueued. */
  now(): number;
  interrupt(kind: Interruption["kind"]): void;
  /** The interruption that is ending the current worker. */
  ending(): "stop" | "loss" | undefined;
}

export interface EffectOptions {
  readonly takes?: () => unknown;
  readonly throws?: new (message: string) => Error;
  readonly isChild?: boolean;
  readonly tries?: Step["tries"];
  /** Set for a failed try that the handler never sees, because another follows. */
  readonly isRetried?: boolean;
}

interface Effect extends Run, EffectOptions {
  /** `caught` is a failure that the handler has seen, and that no step has followed yet. */
  state: "inFlight" | "caught" | "final";
  mayRepeat?: boolean;
  /** The steps that the handler called after getting this outcome, and that have succeeded. */
  followers?: Effect[];
}

/** The class of an error that the handler does not list. */
export class Unlisted extends TypeError {}

/** Fails the attempt, which is retried. */
export class Outage extends RangeError {}

export type Effects = ReturnType<typeof effectsOf>;

export function effectsOf(program: Program, host: Host) {
  const runs: Effect[] = [];
  let blocks: Run[] = [];
  const mayLeaveBehind = nodesOf(program.body).some(
    (node) => node.kind === "all" && node.members.some(({ kind }) => kind === "branch"),
  );
  /** The interruptions that took place, for the report of a counterexample. */
  const notes: string[] = [];
  const planned = [...program.interruptions];
  const refusable = refusableSteps(program.body);
  let points = 0;

  const allowRepeat = (run: Effect, kind: Interruption["kind"] | undefined): void => {
    if (run.state === "final" || run.at < host.now()) return;
    // A failure that coincides with an abort may be its result.
    run.mayRepeat ||=
      kind === "loss" || (kind === "stop" && run.state === "inFlight" && !!run.throws);
    if (run.mayRepeat) run.state = "inFlight";
  };

  /** A point at which the next interruption can take place. */
  const point = (where: string, mayRefuse = false): void => {
    const [next] = planned;
    if (next === undefined || host.ending() || points++ < next.after) return;
    // A failed step that no success has followed runs again, and may then lose a race that it won.
    const isSettled = runs.every(
      ({ throws, isChild, isRetried, followers = [] }) =>
        !throws || isChild || isRetried || followers.some(({ mayRepeat }) => !mayRepeat),
    );
    if (["rateLimit", "retry"].includes(next.kind) && !(mayRefuse && isSettled)) return;
    planned.shift();
    points = 0;
    notes.push(`${host.now()}: ${next.kind} ${where}`);
    for (const run of runs) allowRepeat(run, next.kind);
    // A lost worker may not have stored a caught error, and the next one can see another outcome.
    if (next.kind === "loss")
      blocks = blocks.filter(({ at, seen }) => at < host.now() || isOfMesh(seen));
    host.interrupt(next.kind);
    if (next.kind === "rateLimit") throw new RateLimitError({ seconds: 60 });
    if (next.kind === "retry") throw new Outage();
  };

  /** Each try has a label of its own. The tries before it are those at an earlier time. */
  const tryOf = (name: string, options: EffectOptions): EffectOptions & { label: string } => {
    if (options.tries === undefined) return { ...options, label: name };
    const { failures, by, backoffLimit } = options.tries;
    const earlier = runs.filter(({ label, at }) => label.startsWith(`${name}/`) && at < host.now());
    const index = earlier.length;
    const throws = by === "TypeError" ? TypeError : StepTimeoutError;
    const failure = index < failures && { throws, isRetried: index < backoffLimit };
    return { ...failure, label: `${name}/${index}` };
  };

  /** The function of a step or a child. */
  const effect = (name: string, values: unknown, given: EffectOptions = {}) => {
    const seen = show(values);
    const caught = runs.filter(({ state }) => state === "caught");
    const received = runs.filter(({ state }) => state !== "inFlight");
    return async (context?: StepContext): Promise<string> => {
      const { label, ...options } = tryOf(name, given);
      if (host.ending() === "loss") return label;
      if (!options.isChild) for (const run of caught) run.state = "final";
      point(`as ${label} starts`, refusable.includes(label.replace(/\..*/, "")));
      const run: Effect = { ...options, label, at: host.now(), seen, state: "inFlight" };
      const earlier = runs.findLast((other) => other.label === label);
      const isExcused = earlier?.mayRepeat && earlier.at === run.at && earlier.seen === seen;
      if (isExcused) runs.splice(runs.indexOf(earlier), 1);
      runs.push(run);
      allowRepeat(run, host.ending());
      if (run.takes) {
        await run.takes();
        point(`as ${label} ends`);
      }
      if (run.throws === StepTimeoutError) return afterTimeout(context as StepContext, label);
      if (run.throws && (isExcused || !earlier))
        throw Object.assign(new run.throws(label), { label });
      for (const one of options.isChild || host.ending() ? [] : received)
        one.followers = [...(one.followers ?? []), run];
      return label;
    };
  };

  /** Notes a value or an error that the handler has got, and returns it. */
  const got = (value: unknown): unknown => {
    if (isInterruption(value)) throw value;
    if (host.ending()) return value;
    const words = show(value).split(/[^\w./]+/);
    for (const run of runs) {
      if (run.state !== "inFlight" || !words.includes(run.label)) continue;
      Object.assign(run, { state: run.throws ? "caught" : "final", mayRepeat: false });
    }
    point(`after the handler got ${show(value)}`);
    return value;
  };

  /** Records the blocks around one `await`. A replay repeats them, so equal runs count once. */
  const guard = (name: string) => {
    let caught: unknown;
    const record = (label: string, value: unknown): void => {
      const seen = show(value);
      // A function that outlives the handler gets an error for its next call, unless it has lost.
      const text = `${seen} ${show(caught)}`;
      if (text.includes("its attempt has failed")) return;
      if (text.includes("after the handler had returned") && mayLeaveBehind) return;
      if (host.ending() === "loss" && !isOfMesh(text)) return;
      if (isInterruption(caught) || blocks.some((one) => one.label === label && one.seen === seen))
        return;
      blocks.push({ label, at: host.now(), seen });
    };
    return {
      onCatch(error: unknown): unknown {
        caught = error;
        record(`catch ${name}`, error);
        return error;
      },
      onFinally: (seen: unknown): void => record(`finally ${name}`, seen),
    };
  };

  /** A loser's step can outlast its Job in real time, while the virtual clock moves on. */
  const runsUntil = (end = Infinity): readonly Run[] => [
    ...runs,
    ...blocks.filter(({ at }) => at <= end),
  ];

  const undone: unknown[] = [];
  const undo = ({ result }: { result: unknown }): void => void undone.push(result);

  /** Each step whose result the handler has got is undone, and after the steps that followed it. */
  const undoProblems = (isExpected: boolean): string[] => {
    if (!isExpected) return undone.map((label) => `${label} was undone`);
    const stored = runs.filter(
      ({ state, throws, isChild }) => state === "final" && !throws && !isChild,
    );
    return stored.flatMap(({ label, followers = [] }) => {
      const index = undone.indexOf(label);
      if (index < 0) return `${label} was not undone`;
      const late = followers.filter((one) => undone.indexOf(one.label) > index);
      return late.map((one) => `${label} was undone before ${one.label}`);
    });
  };

  return { runsUntil, notes, point, effect, got, guard, undo, undoProblems };
}

/** Whether the text shows an error without a label, which no step of the program has thrown. */
const isOfMesh = (text: string): boolean => text.includes(", undefined)");

/** Whether a step has really thrown this error, although the program does not say so. */
const isInterruption = (error: unknown): boolean =>
  error instanceof RateLimitError || error instanceof Outage;

/** Returns a result that comes too late, and gives the timeout the label of its try. */
function afterTimeout({ signal }: StepContext, label: string): Promise<string> {
  return new Promise((resolve) => {
    signal.addEventListener("abort", () => {
      // After another abort, the function hangs until its timeout.
      if (!(signal.reason instanceof StepTimeoutError)) return;
      Object.assign(signal.reason, { message: label, label });
      resolve("late");
    });
  });
}

/** A value or an error in the notation of the oracle. */
export function show(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(show).join(", ")}]`;
  if (value instanceof ChildFailedError) return `ChildFailedError(${value.index})`;
  if (value instanceof AggregateError) return `AggregateError${show(value.errors)}`;
  if (value instanceof Error) {
    return `${value.constructor.name}(${value.message}, ${Reflect.get(value, "label")})`;
  }
  if (typeof value !== "object" || value === null) return String(value);
  // An outcome of `Promise.allSettled` or of `children`.
  const outcome = value as Record<string, unknown>;
  return show(outcome.value ?? outcome.reason ?? outcome.result ?? (outcome.error && "failed"));
}
