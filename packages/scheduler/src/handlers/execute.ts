import { refusedEnding } from "../jobs/rate-limits.ts";
import type { AttemptEnding } from "../jobs/transitions.ts";
import { isPermanentError, PermanentError } from "../model/errors.ts";
import type { Handler, JobContext, Middleware, WorkDefinition } from "../model/handler.ts";
import type { AnyHandler } from "../model/handler-context.ts";
import { asMeshHandler } from "../model/handler-frame.ts";
import { helpFor, isObservable } from "../model/lost-values.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { exitCodeOf, messageOf } from "../model/thrown.ts";
import { parseValue } from "../validation/schema.ts";
import { SNOOZE } from "./attempt/attempt.ts";
import { encodeResult, parseResult } from "./attempt/contracts.ts";
import { type RateLimit, rateLimitOf } from "./attempt/rate-limit.ts";
import { retryAfterMsOf } from "./attempt/retry-after.ts";
import { nextTurn, watcherOf } from "./calls/calls.ts";
import { type ContextHandle, contextOf, enterHandler } from "./context.ts";

const SUCCESS = { status: "stopped", exitCode: 0 } as const;

/** Runs one attempt of the handler, and calls `onEnd` asynchronously with how it ended. */
export function runHandler(
  handler: Handler,
  handle: ContextHandle,
  onEnd: (ending: AttemptEnding) => void,
): void {
  const { record } = handle.attempt;
  const around = handle.runtime.telemetry?.around;
  const context = contextOf(handle);
  const own = ownFunctions.get(handler);
  handle.watcher = watcherOf(own ?? handler, record);
  const call = (): unknown => (handler as Handler<unknown>)(context);
  const run = own ? call : () => enterHandler(context, call);
  const traced =
    around && (() => around(context, record, () => asMeshHandler(run), handle.attempt));
  // The handler runs outside the worker's async context. So does a lazy thenable that it returns,
  // such as an ORM query.
  const result = inNeutralContext(() => asMeshHandler(traced ?? run));
  const report = (ending: AttemptEnding): void => {
    handle.watcher?.close();
    handle.hasSucceeded = ending.status === "stopped";
    onEnd(ending);
  };
  const finish = (ending: AttemptEnding): unknown =>
    handle.tools ? handle.tools.finish(ending, failureOf).then(report) : report(ending);
  const { clock } = handle.runtime.store;
  let hasEnded = false;
  // Ends the attempt, once. A stale store clock is refreshed first, because a backoff, a snooze and
  // a TTL count from this moment.
  const end = (ending: AttemptEnding): unknown => {
    if (hasEnded) return undefined;
    hasEnded = true;
    const limit = rateLimitOf(ending.error);
    if (limit !== undefined) return endRefused(handle, ending, limit).then(report);
    if (clock.isStale()) return Promise.allSettled([clock.refresh()]).then(() => finish(ending));
    if (!handle.tools?.calls.isSuspended()) return finish(ending);
    return void nextTurn().then(() => finish(ending));
  };
  handle.endAsSnoozed = () => end(failureOf(SNOOZE));
  void result.then(
    (value) => {
      // Subscribing would do the work twice if the handler has subscribed too.
      if (isObservable(value)) {
        const message = `the handler returned an Observable: ${helpFor("Observable")}`;
        return end(failureOf(new PermanentError(message)));
      }
      const checked = parseResult(handle, value);
      if (checked) return checked.then((json) => end({ ...SUCCESS, result: json }));
      return end(successOf(handle, value));
    },
    (error: unknown) => end(failureOf(error)),
  );
}

/**
 * Ends an attempt that threw `RateLimitError`: pauses the queue and snoozes the Job. The pause is
 * stored without waiting for running steps, and stays even if one of them fails the Job.
 */
async function endRefused(
  handle: ContextHandle,
  thrown: AttemptEnding,
  limit: RateLimit,
): Promise<AttemptEnding> {
  const { runtime, attempt, tools } = handle;
  const [isPaused, ending] = await Promise.all([
    handle.pause(limit),
    tools?.finish(thrown, failureOf) ?? thrown,
  ]);
  if (ending.error !== thrown.error) return ending;
  const refusal = { record: attempt.record, seconds: limit.seconds };
  const run = { isPaused, hasProgressed: handle.hasProgressed === true, now: runtime.store.now() };
  return { ...refusedEnding(refusal, run), completion: ending.completion };
}

function successOf(handle: ContextHandle, value: unknown): AttemptEnding {
  return value === undefined || value === SNOOZE
    ? SUCCESS
    : { status: "stopped", exitCode: 0, result: encodeResult(handle, value) };
}

function failureOf(error: unknown): AttemptEnding {
  const isPermanent = isPermanentError(error);
  return {
    status: "failed",
    exitCode: exitCodeOf(error),
    message: messageOf(error),
    isPermanent,
    retryAfterMs: retryAfterMsOf(error),
    error,
  };
}

/** The user's own function inside each composed handler. */
const ownFunctions = /* @__PURE__ */ new WeakMap<Handler, object>();

/** Composes a handler: the middleware, outermost first, then input validation, then the handler. */
export function composeHandler(given: AnyHandler, shared: readonly Middleware[]): Handler<unknown> {
  const isPlain = typeof given === "function";
  if (isPlain && shared.length === 0) return given as Handler<unknown>;
  const definition: WorkDefinition = isPlain ? { handler: given } : given;
  const { input: schema, middleware = [] } = definition;
  const chain = [...shared, ...middleware];
  const enter = (context: JobContext): unknown =>
    enterHandler(context, () => definition.handler(context));
  const parseAndEnter = async (context: JobContext): Promise<unknown> => {
    if (schema !== undefined) {
      const subject = { work: context.work, field: "input", value: context.input };
      // The attempt is retried, because a newer worker may accept the input.
      const input = await parseValue(schema, subject, (message) => new Error(message));
      Object.assign(context, { input });
    }
    return asMeshHandler(() => enter(context));
  };
  const runFrom = async (index: number, context: JobContext): Promise<unknown> => {
    const wrap = chain[index];
    if (wrap === undefined) return parseAndEnter(context);
    let inner: Promise<unknown> | undefined;
    let result: unknown;
    let isSettled = false;
    const own = await wrap(context, () => {
      if (inner !== undefined) throw new PermanentError("a middleware called next() twice");
      inner = runFrom(index + 1, context);
      const settle = (value?: unknown): void => {
        result = value;
        isSettled = true;
      };
      inner.then(settle, () => settle());
      return inner;
    });
    // If a middleware does not await or return `next()`, still wait for the handler and use its
    // result.
    if (!isSettled) await inner;
    return own === undefined ? result : own;
  };
  const isDirect = schema === undefined && chain.length === 0;
  const composed: Handler<unknown> = (context) =>
    isDirect ? enter(context as JobContext) : runFrom(0, context as JobContext);
  ownFunctions.set(composed, definition.handler);
  return composed;
}
