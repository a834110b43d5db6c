import { createHash } from "node:crypto";
import type { Instant } from "@mesh/input";
import { currentTask, type JobEvent, type TaskEnding } from "@mesh/jobs";
import { factsOf, type WorkState } from "../jobs/record.ts";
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

/** Runs the handler once, and answers how that ended. */
export async function attemptWork(
  handler: Handler,
  options: {
    readonly record: JobRecord;
    readonly state: WorkState;
    readonly signal: () => AbortSignal;
    readonly around?: Around | undefined;
  },
): Promise<AttemptEnding> {
  const { record, state, signal, around } = options;
  const context = contextOf(record, state, signal);
  try {
    const run = () => (handler as Handler<unknown>)(context);
    // The async function also starts a lazy thenable, such as an ORM query, in the neutral context.
    await inNeutralContext(async () => await (around ? around(context, record, run) : run()));
    return { status: "stopped", exitCode: 0 };
  } catch (error) {
    return { status: "failed", exitCode: exitCodeOf(error), message: messageOf(error), error };
  }
}

/** The end of the current attempt, as an event of its Job. */
export function endOf(
  { record, state }: { readonly record: JobRecord; readonly state: WorkState },
  { error, ...ending }: AttemptEnding,
  at: Instant,
): Sending {
  const event: JobEvent = { type: "taskReported", taskId: currentTask(state).id, at, ...ending };
  return { record, state, event, error };
}

function contextOf(record: JobRecord, state: WorkState, signalOf: () => AbortSignal): JobContext {
  const { job } = state;
  const { scheduledAt, standsFor } = factsOf(record);
  return {
    input: job.spec.input,
    runId: runIdOf(job),
    get idempotencyKey() {
      return idempotencyKeyOf(record);
    },
    namespace: job.namespace,
    attempt: currentTask(state).restartCount + 1,
    // Made when it is asked for: it costs more than the rest of an attempt.
    get signal() {
      return signalOf();
    },
    scheduledAt: scheduledAt === undefined ? undefined : new Date(scheduledAt),
    missed: standsFor && { since: new Date(standsFor.firstAt), count: standsFor.count },
  };
}

/** An id is one Job's within its namespace only, and may itself look like one with a namespace. */
function runIdOf({ namespace, id }: WorkState["job"]): string {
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
