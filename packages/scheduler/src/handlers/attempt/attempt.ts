import { mapOf } from "@mesh/input";
import { currentTask } from "@mesh/jobs";
import { isCallError, PermanentError } from "../../model/errors.ts";
import type { CompleteOptions } from "../../model/handler.ts";
import { readJob, type WorkState } from "../../model/job-state.ts";
import type { JobRecord, JobWrite } from "../../model/records.ts";
import { advanceJob, withResult } from "../../model/writes.ts";
import type { Runtime } from "../../runtime/context.ts";
import { rethrowUnstorable } from "../../stores/encoding-errors.ts";
import { anyValue, check } from "../../validation/input.ts";

/** A running attempt, as steps, progress, logs and `complete` need it to write to its Job. */
export interface AttemptHandle {
  readonly runtime: Runtime;
  /** The worker's attempt. The worker replaces `record` when the Job changes. */
  readonly attempt: { readonly record: JobRecord };
  readonly signal: () => AbortSignal;
  readonly drain: {
    /** Whether the worker is stopping, and lets its running attempts end. */
    hasBegun(): boolean;
    /** Aborts the attempt as a stop does, so that another worker continues the Job. */
    interrupt(): void;
    /** Keeps a stop from aborting the attempt, whose handler has ended. */
    exempt(): void;
  };
  /** Present once the handler has called a function of its context. */
  readonly tools?: { logOnce(text: string): void } | undefined;
  /** Ends the attempt without waiting for its handler. `runHandler` sets it. */
  endAsSnoozed?: () => void;
  /** Set once this execution of the handler has stored the outcome of a step or a wait. */
  hasProgressed?: boolean;
  /** Undefined until the attempt has ended. */
  hasSucceeded?: boolean;
}

export const stateOf = ({ attempt }: AttemptHandle): WorkState => readJob(attempt.record);

/**
 * The sentinel that `snooze` returns. A step whose function returns it stores no result, and throws
 * it to the handler.
 */
export const SNOOZE: unknown = /* @__PURE__ */ Object.assign(new Error("the Job is snoozed"), {
  code: "snoozed",
});

const FATAL = /* @__PURE__ */ new WeakSet<object>();

/** Marks a call's error so that it fails the attempt, even if the handler catches it. */
export function fatal<E extends Error>(error: E): E {
  FATAL.add(error);
  return error;
}

export const isFatal = (error: unknown): boolean => FATAL.has(error as object);

/** The error for a write by an attempt that has lost its lease, was cancelled or timed out. */
export function leaseLost(what: string): Error {
  const message = `${what}: the attempt lost its lease, was cancelled or passed its deadline`;
  return Object.assign(new Error(message), { code: "leaseLost" });
}

/**
 * Calls `run`, and turns its validation errors into a `PermanentError`, because a retry would fail
 * the same way.
 */
export async function asPermanent<T>(call: string, run: () => T | Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (!isCallError(error)) throw error;
    const { message, code } = error;
    throw Object.assign(new PermanentError(`${call}: ${message}`), { code });
  }
}

/**
 * Writes the Job's success in the handler's transaction, and returns that write. The version guard
 * makes it exclusive: once another worker has taken over, it rejects and the handler rolls back.
 */
export async function completeWithin(
  { runtime, attempt: { record } }: AttemptHandle,
  options: CompleteOptions,
  encode: (result: unknown) => string,
): Promise<JobWrite> {
  check(
    options,
    mapOf({ transaction: anyValue }, { result: anyValue }),
    "complete received invalid options",
  );
  const { store, retention } = runtime;
  const result = options.result === undefined ? undefined : encode(options.result);
  const refuse = rethrowUnstorable("the result");
  const complete = async (transaction: unknown): Promise<JobWrite> => {
    if (store.clock.isStale()) await store.clock.refresh(transaction);
    const state = readJob(record);
    const success = { type: "taskReported", status: "stopped", exitCode: 0 } as const;
    const event = { ...success, taskId: currentTask(state).id, at: store.now() };
    const write = withResult(advanceJob(record, state, event, retention).write, result);
    if (write?.next?.status === "succeeded") {
      if (await store.jobData.saveWithin(transaction, write).catch(refuse)) return write;
    }
    throw leaseLost(`${record.id} was not completed`);
  };
  return store.transactions.bind(options.transaction, complete);
}
