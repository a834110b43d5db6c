import { createHash } from "node:crypto";
import type { Instant } from "@mesh/input";
import type { TransitionEvent } from "@mesh/jobs";
import { currentTask, type TaskEnding } from "@mesh/jobs";
import type { AttemptHandle } from "../handlers/attempt.ts";
import { storedResults } from "../handlers/compose.ts";
import { isPermanentError } from "../handlers/permanent-error.ts";
import type { AttemptEnding, Tools } from "../handlers/tools.ts";
import { toolsOf } from "../handlers/tools.ts";
import type { WorkSpec } from "../jobs/record.ts";
import { factsOf, readJob } from "../jobs/record.ts";
import type { Sending } from "../jobs/transitions.ts";
import { inNeutralContext } from "../runtime/neutral-context.ts";
import type { JobRecord } from "../stores/records.ts";
import { DEFAULT_NAMESPACE } from "../stores/records.ts";
import type { Handler, JobContext } from "./handler.ts";
import { exitCodeOf, messageOf } from "./thrown.ts";

/** An attempt whose process died, or gave it back: it costs the Job no attempt. */
export const LOST = {
  status: "failed",
  reason: "nodeLost",
  message: "its lease expired: the process died, blocked its event loop or lost the database",
} as const satisfies TaskEnding;

const SUCCESS = { status: "stopped", exitCode: 0 } as const;

/** What an attempt's context is made of. */
interface AttemptSource extends AttemptHandle {
  readonly spec: WorkSpec;
  tools: Tools | undefined;
}

/** Runs the handler once, and calls `onEnd` asynchronously with how it ended. */
export function runHandler(
  handler: Handler,
  source: AttemptSource,
  onEnd: (ending: AttemptEnding) => void,
): void {
  const { record } = source.attempt;
  const around = source.runtime.telemetry?.around;
  const context = contextOf(source);
  const run = (): unknown => (handler as Handler<unknown>)(context);
  const result = inNeutralContext(() => {
    try {
      // This also starts a lazy thenable, such as an ORM query, in the neutral context.
      return Promise.resolve(around ? around(context, record, run) : run());
    } catch (error) {
      return Promise.reject(error);
    }
  });
  const end = (ending: AttemptEnding): unknown =>
    source.tools === undefined ? onEnd(ending) : source.tools.finish(ending).then(onEnd);
  void result.then(
    (value) => end(successOf(value)),
    (error: unknown) => end(failureOf(error)),
  );
}

function successOf(value: unknown): AttemptEnding {
  const result = storedResults.get(value as object);
  return result === undefined ? SUCCESS : { status: "stopped", exitCode: 0, result };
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

const SOURCE = Symbol("source");
type WithSource = { readonly [SOURCE]: AttemptSource };

// Each costs more than the rest of an attempt, so it is computed on first use. They are own
// properties, to survive `{ ...context }`, and share their getters, to keep contexts cheap.
const SIGNAL: PropertyDescriptor = {
  enumerable: true,
  configurable: true,
  get(this: WithSource): AbortSignal {
    return this[SOURCE].signal();
  },
};
const IDEMPOTENCY_KEY: PropertyDescriptor = {
  enumerable: true,
  configurable: true,
  get(this: WithSource): string {
    return idempotencyKeyOf(this[SOURCE].attempt.record);
  },
};

function contextOf(source: AttemptSource): JobContext {
  const { spec } = source;
  const { record } = source.attempt;
  const attempt = record.history === undefined ? 1 : currentTask(readJob(record)).restartCount + 1;
  const tools = (): Tools => {
    source.tools ??= toolsOf(source, attempt);
    return source.tools;
  };
  const { scheduledAt, standsFor } = factsOf(record);
  const context: Omit<JobContext, "signal" | "idempotencyKey"> = {
    input: spec.input,
    runId: runIdOf(record),
    namespace: record.namespace,
    work: record.work,
    attempt,
    step: (name, run) => tools().step(name, run),
    progress: (value) => tools().progress(value),
    log: (text) => tools().log(text),
    snooze: (options) => tools().snooze(options),
    complete: (options) => tools().complete(options),
    scheduledAt: scheduledAt === undefined ? undefined : new Date(scheduledAt),
    missed: standsFor && { since: new Date(standsFor.firstAt), count: standsFor.count },
  };
  Object.defineProperty(context, SOURCE, { value: source });
  Object.defineProperty(context, "idempotencyKey", IDEMPOTENCY_KEY);
  return Object.defineProperty(context, "signal", SIGNAL) as JobContext;
}

/** An id is one Job's within its namespace only, and may itself look like one with a namespace. */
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
