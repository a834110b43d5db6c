import { createHash } from "node:crypto";
import type { Instant } from "@mesh/input";
import { currentTask, type JobEvent, type TaskEnding } from "@mesh/jobs";
import type { WorkSpec } from "../jobs/record.ts";
import { factsOf, readJob } from "../jobs/record.ts";
import type { Sending } from "../jobs/transitions.ts";
import { inNeutralContext } from "../runtime/neutral-context.ts";
import type { JobRecord } from "../stores/records.ts";
import type { Around, Handler, JobContext } from "./handler.ts";
import { exitCodeOf, messageOf } from "./thrown.ts";

/** How a handler ended, with the value that it threw. */
export type AttemptEnding = TaskEnding & { readonly error?: unknown };

export const DEFAULT_NAMESPACE = "default";

/** An attempt whose process died, or gave it back: it costs the Job no attempt. */
export const LOST = {
  status: "failed",
  reason: "nodeLost",
  message: "its lease expired: the process died, blocked its event loop or lost the database",
} as const satisfies TaskEnding;

const SUCCESS = { status: "stopped", exitCode: 0 } as const;

/** What an attempt's context is made of. */
interface AttemptSource {
  readonly record: JobRecord;
  readonly spec: WorkSpec;
  readonly signal: () => AbortSignal;
  readonly around?: Around | undefined;
}

/** Runs the handler once, and calls `onEnd` asynchronously with how it ended. */
export function runHandler(
  handler: Handler,
  source: AttemptSource,
  onEnd: (ending: AttemptEnding) => void,
): void {
  const { record, around } = source;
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
  void result.then(
    () => onEnd(SUCCESS),
    (error: unknown) =>
      onEnd({ status: "failed", exitCode: exitCodeOf(error), message: messageOf(error), error }),
  );
}

/** The end of the current attempt, as an event of its Job. */
export function endOf(
  { record }: { readonly record: JobRecord },
  { error, ...ending }: AttemptEnding,
  at: Instant,
): Sending {
  const state = readJob(record);
  const event: JobEvent = { type: "taskReported", taskId: currentTask(state).id, at, ...ending };
  return { record, state, event, error };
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
    return idempotencyKeyOf(this[SOURCE].record);
  },
};

function contextOf(source: AttemptSource): JobContext {
  const { record, spec } = source;
  const { scheduledAt, standsFor } = factsOf(record);
  const context = {
    input: spec.input,
    runId: runIdOf(record),
    namespace: record.namespace,
    attempt: record.history === undefined ? 1 : currentTask(readJob(record)).restartCount + 1,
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
