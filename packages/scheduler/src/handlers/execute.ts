import type { Instant } from "@mesh/input";
import type { TransitionEvent } from "@mesh/jobs";
import { currentTask, type TaskEnding } from "@mesh/jobs";
import type { Sending } from "../jobs/transitions.ts";
import type { Handler } from "../model/handler.ts";
import { readJob } from "../model/job-state.ts";
import { isPermanentError } from "../model/permanent-error.ts";
import type { JobRecord } from "../model/records.ts";
import { exitCodeOf, messageOf } from "../model/thrown.ts";
import { encodeOutcome } from "../model/values.ts";
import { inNeutralContext } from "../runtime/neutral-context.ts";
import { isDefinition } from "./compose.ts";
import type { AttemptSource } from "./context.ts";
import { contextOf } from "./context.ts";
import type { AttemptEnding } from "./tools.ts";

/** An attempt whose process died, or gave it back: it costs the Job no attempt. */
export const LOST = {
  status: "failed",
  reason: "nodeLost",
  message: "its lease expired: the process died, blocked its event loop or lost the database",
} as const satisfies TaskEnding;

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

/** The end of the current attempt, as an event of its Job. */
export function endOf(
  { record }: { readonly record: JobRecord },
  { error, result, snoozeUntil: until, completion, ...ending }: AttemptEnding,
  at: Instant,
): Sending {
  const state = readJob(record);
  const taskId = currentTask(state).id;
  const event: TransitionEvent =
    until === undefined
      ? { type: "taskReported", taskId, at, ...ending }
      : { type: "taskSnoozed", taskId, at, until };
  return { record, state, event, error, result, completion };
}
