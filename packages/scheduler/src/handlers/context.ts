import { createHash } from "node:crypto";
import { type Instant, isPlainMap, mapOf } from "@mesh/input";
import { currentTask, isLastAttempt } from "@mesh/jobs";
import type { AttemptEnding } from "../jobs/transitions.ts";
import { earliest } from "../model/collections.ts";
import type { JobContext, Snoozed, StepContext, StepOptions } from "../model/handler.ts";
import type { EnqueueOptions, HandlerContext } from "../model/handler-context.ts";
import { decodeInput } from "../model/input.ts";
import { factsOf, readJob, type WorkSpec } from "../model/job-state.ts";
import { DEFAULT_NAMESPACE, type JobRecord, type JobWrite } from "../model/records.ts";
import { EARLIER_IDS, type HandlerCalls, type Repeatable } from "../runtime/context.ts";
import { duration, durationMs } from "../validation/durations.ts";
import { check, nameUpTo } from "../validation/input.ts";
import { type AttemptHandle, completeWithin, SNOOZE } from "./attempt/attempt.ts";
import { encodeResult, parseNow } from "./attempt/contracts.ts";
import { duringFailover } from "./attempt/outage.ts";
import { reporterOf } from "./attempt/progress.ts";
import type { RateLimit } from "./attempt/rate-limit.ts";
import { type Calls, callsOf, NOT_WATCHED, type Unmet, type Watcher } from "./calls/calls.ts";

/** A running attempt, with everything that is needed to build its handler's context. */
export interface ContextHandle extends AttemptHandle {
  readonly spec: WorkSpec;
  tools: Tools | undefined;
  /** Tracks what the handler awaits. `runHandler` sets it. */
  watcher?: Watcher;
  /** Stores the pause of a `RateLimitError`, and resolves with whether it could. */
  readonly pause: (limit: RateLimit) => Promise<boolean>;
}

const HANDLE = Symbol("handle");
type WithHandle = { readonly [HANDLE]: ContextHandle };

// `signal`, `idempotencyKey` and `isLastAttempt` are expensive, so they are computed only if read.
// They are own properties, to survive `{ ...context }`, and all contexts share these getters.
const getterOf = (read: (handle: ContextHandle) => unknown): PropertyDescriptor => ({
  enumerable: true,
  configurable: true,
  get(this: WithHandle): unknown {
    return read(this[HANDLE]);
  },
});
const SIGNAL = /* @__PURE__ */ getterOf((handle) => handle.signal());
const IDEMPOTENCY_KEY = /* @__PURE__ */ getterOf(({ attempt }) => idempotencyKeyOf(attempt.record));
const IS_LAST_ATTEMPT = /* @__PURE__ */ getterOf(({ attempt, runtime }) =>
  isLastAttempt(readJob(attempt.record), runtime.store.now()),
);

type Functions = Pick<
  HandlerContext,
  | (keyof Calls & keyof HandlerContext)
  | keyof HandlerCalls
  | "progress"
  | "log"
  | "snooze"
  | "complete"
>;

function functionsOf(handle: ContextHandle): Functions {
  const tools = (): Tools => {
    handle.tools ??= toolsOf(handle);
    return handle.tools;
  };
  return {
    step: (name: string, run: (context: StepContext) => unknown, options?: StepOptions) =>
      tools().calls.step(name, run, options),
    children: (name, jobs, options) => tools().calls.children(name, jobs, options),
    receive: (name, options) => tools().calls.receive(name, options),
    enqueue: (job, options) => enqueueFrom(handle, "enqueue", job, options),
    enqueueMany: (jobs, options) => enqueueFrom(handle, "enqueueMany", jobs, options),
    progress: (value) => tools().progress(value),
    log: (text) => tools().log(text),
    snooze: (options) => tools().snooze(options),
    complete: (options) => tools().complete(options),
  };
}

/**
 * Implements a handler's `enqueue` and `enqueueMany`. It must not await before the insert, because
 * a synchronous transaction of the caller would be over by then.
 */
function enqueueFrom<Result>(
  handle: ContextHandle,
  call: keyof HandlerCalls,
  jobs: unknown,
  options: EnqueueOptions = {},
): Promise<Result> {
  const { runtime, attempt, tools } = handle;
  if (tools?.calls.isSuspended()) return tools.calls.refuse();
  const namespace = options?.namespace ?? attempt.record.namespace;
  const own = isPlainMap(options) ? { ...options, namespace } : options;
  const send = (given: EnqueueOptions) =>
    runtime.calls?.()[call](jobs as never, given) as Promise<Result>;
  // Do not retry inside the handler's transaction, because an outage ends that transaction too.
  if (!isPlainMap(own) || own.transaction !== undefined) return send(own);
  const repeatable: EnqueueOptions & Repeatable = { ...own, [EARLIER_IDS]: [] };
  return duringFailover(handle, () => send(repeatable));
}

export const attemptNumber = (record: JobRecord): number =>
  record.history === undefined ? 1 : currentTask(readJob(record)).restartCount + 1;

/** Builds the argument of a handler. */
export function contextOf(handle: ContextHandle): HandlerContext {
  const { record } = handle.attempt;
  const { scheduledAt, standsFor } = factsOf(record);
  const context = functionsOf(handle) as {
    -readonly [K in keyof HandlerContext]: HandlerContext[K];
  };
  context.input = decodeInput(handle.spec).input;
  context.id = record.id;
  context.runId = runIdOf(record);
  context.namespace = record.namespace;
  context.work = record.work;
  context.attempt = attemptNumber(record);
  context.snoozes = record.history === undefined ? 0 : (readJob(record).job.snooze?.count ?? 0);
  context.group = handle.spec.group;
  context.priority = handle.spec.priority ?? 0;
  context.enqueuedAt = new Date(record.createdAt);
  context.scheduledAt = scheduledAt === undefined ? undefined : new Date(scheduledAt);
  context.missed = standsFor && { since: new Date(standsFor.firstAt), count: standsFor.count };
  Object.defineProperty(context, HANDLE, { value: handle });
  Object.defineProperty(context, "idempotencyKey", IDEMPOTENCY_KEY);
  Object.defineProperty(context, "isLastAttempt", IS_LAST_ATTEMPT);
  return Object.defineProperty(context, "signal", SIGNAL);
}

/** The Job of a context that `contextOf` made. */
export const recordOf = (context: JobContext): JobRecord =>
  (context as JobContext & WithHandle)[HANDLE].attempt.record;

/** The runtime of a context that `contextOf` made. */
export const runtimeOf = (context: JobContext): ContextHandle["runtime"] =>
  (context as JobContext & WithHandle)[HANDLE].runtime;

/** Calls `run`, the user's handler function, while tracking the promises that it awaits. */
export function enterHandler(context: object, run: () => unknown): unknown {
  const watcher = (context as Partial<WithHandle>)[HANDLE]?.watcher;
  return watcher === undefined ? run() : watcher.enter(run);
}

/**
 * The Job's id, prefixed with its namespace to make it globally unique. The prefix is left out in
 * the default namespace, unless the id contains a slash and could be mistaken for a prefixed one.
 */
function runIdOf({ namespace, id }: JobRecord): string {
  return namespace === DEFAULT_NAMESPACE && !id.includes("/") ? id : `${namespace}/${id}`;
}

/**
 * A version 8 UUID of what identifies the Job. The derivation must never change: attempts before
 * and after an upgrade need the same key.
 */
function idempotencyKeyOf(record: JobRecord): string {
  const { namespace, id, scheduleUid, createdAt } = record;
  const identity = JSON.stringify([namespace, id, scheduleUid ?? factsOf(record).uid ?? createdAt]);
  const hex = createHash("sha256").update(identity).digest("hex");
  return hex.replace(/^(.{8})(.{4})(.{3})(.{3})(.{12}).*/, "$1-$2-8$3-8$4-$5");
}

/** The functions of a handler's context, which are built when it first calls one. */
export interface Tools extends Omit<Functions, keyof HandlerCalls | keyof Calls> {
  readonly calls: Calls;
  logOnce(text: string): void;
  /**
   * Stores the remaining steps, progress and logs. Returns the attempt's final ending, which a
   * snooze, a wait, `complete` or an unawaited error can change.
   */
  finish(
    ending: AttemptEnding,
    failureOf: (error: unknown) => AttemptEnding,
  ): Promise<AttemptEnding>;
}

export const NOT_COMMITTED =
  "the handler called complete, but that call failed or its transaction was not committed";
const snoozeShape = /* @__PURE__ */ mapOf(
  { seconds: duration },
  { reason: /* @__PURE__ */ nameUpTo(200) },
);

function toolsOf(handle: ContextHandle): Tools {
  const reporter = reporterOf(handle, attemptNumber(handle.attempt.record));
  let snoozeUntil: Instant | undefined;
  /** Set if `snooze` read a stale store clock. It computes the due time again after a refresh. */
  let repeatSnooze: (() => void) | undefined;
  let completing: Promise<JobWrite | undefined> | undefined;
  let lastSnooze: Unmet | undefined;
  const calls = callsOf({
    handle,
    watcher: handle.watcher as Watcher,
    isCompleting: () => completing !== undefined,
    takeSnooze() {
      [snoozeUntil, repeatSnooze] = [undefined, undefined];
      return lastSnooze ?? { until: handle.runtime.store.now() };
    },
  });
  return {
    calls,
    progress: (value) => reporter.progress(parseNow(handle, "progress", value)),
    log: reporter.log,
    logOnce: (text) => reporter.logOnce(text),
    snooze(options) {
      check(options, snoozeShape, "snooze received invalid options");
      if (calls.isSuspended()) return SNOOZE as Snoozed;
      const { store } = handle.runtime;
      const delayMs = durationMs(options.seconds);
      const snooze = (): void => {
        snoozeUntil = store.now() + delayMs;
        lastSnooze = { until: snoozeUntil, isCounted: true, reason: options.reason };
      };
      snooze();
      repeatSnooze = store.clock.isStale() ? snooze : undefined;
      return SNOOZE as Snoozed;
    },
    async complete(options) {
      if (calls.isSuspended()) return calls.refuse();
      const checked = isPlainMap(options)
        ? { ...options, result: parseNow(handle, "result", options.result) }
        : options;
      const encode = (result: unknown): string => encodeResult(handle, result);
      const [earlier, write] = [completing, completeWithin(handle, checked, encode)];
      completing = write.catch(() => earlier);
      await write;
      return options.result as never;
    },
    async finish(ending, failureOf) {
      repeatSnooze?.();
      // A middleware or the handler may have wrapped the error that a snoozed step threw.
      const hasFailed =
        ending.status !== "stopped" && ending.error !== SNOOZE && !calls.hasSnoozed();
      const { unmet = [], lateError } = await calls.close(
        hasFailed ? ending : undefined,
        () => snoozeUntil !== undefined,
      );
      await reporter.close();
      const completion = await completing;
      if (lateError) return { ...failureOf(lateError), completion };
      if (hasFailed) return { ...ending, completion };
      const all = snoozeUntil === undefined ? unmet : [lastSnooze as Unmet, ...unmet];
      const until = earliest(all.map((one) => one.until));
      const snooze = {
        isCounted: all.some(({ isCounted }) => isCounted),
        reason: all.find(({ reason }) => reason)?.reason,
        waits: all.flatMap(({ wait }) => wait ?? []),
      };
      const keepsPlace = snooze.reason === NOT_WATCHED;
      // A snooze has the status `failed`, so that it can never be taken for a late success.
      if (until !== undefined)
        return { status: "failed", snoozeUntil: until, snooze, keepsPlace, completion };
      // If `complete` was committed, this failure is ignored. If it was rolled back, the handler's
      // return must not complete the Job.
      return completing ? { status: "failed", message: NOT_COMMITTED, completion } : ending;
    },
  };
}
