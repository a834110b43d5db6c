import type { AttemptEnding } from "../jobs/transitions.ts";
import { isPermanentError } from "../model/errors.ts";
import type { Handler } from "../model/handler.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { exitCodeOf, messageOf } from "../model/thrown.ts";
import { encodeOutcome } from "../model/values.ts";
import { isDefinition } from "./compose.ts";
import { type AttemptSource, contextOf } from "./context.ts";

const SUCCESS = { status: "stopped", exitCode: 0 } as const;

/** Runs the handler once, and calls `onEnd` asynchronously with how it ended. */
export function runHandler(
  handler: Handler,
  source: AttemptSource,
  onEnd: (ending: AttemptEnding) => void,
): void {
  const { record } = source.attempt;
  const around = source.runtime.telemetry?.around;
  const isOfDefinition = isDefinition(handler);
  const context = contextOf(source, isOfDefinition);
  const run = (): unknown => (handler as Handler<unknown>)(context);
  const result = inNeutralContext(() => {
    try {
      // This also starts a lazy thenable, such as an ORM query, in the neutral context.
      return Promise.resolve(around ? around(context, record, run, source.attempt) : run());
    } catch (error) {
      return Promise.reject(error);
    }
  });
  const end = (ending: AttemptEnding): unknown =>
    source.tools === undefined ? onEnd(ending) : source.tools.finish(ending, failureOf).then(onEnd);
  void result.then(
    (value) => end(isOfDefinition ? successOf(value) : SUCCESS),
    (error: unknown) => end(failureOf(error)),
  );
}

function successOf(value: unknown): AttemptEnding {
  return value === undefined
    ? SUCCESS
    : { status: "stopped", exitCode: 0, result: encodeOutcome(value) };
}

function failureOf(error: unknown): AttemptEnding {
  const isPermanent = isPermanentError(error);
  return {
    status: "failed",
    exitCode: exitCodeOf(error),
    message: messageOf(error),
    isPermanent,
    error,
  };
}
