import { startWindowMs } from "@mesh/jobs/internal";
import { summarizeError } from "@mesh/views";
import { fieldOf, messageOf } from "../errors/thrown.ts";
import { attemptNumber } from "../handlers/context.ts";
import { type AttemptEnding, endOf } from "../jobs/transitions.ts";
import { jobEvent } from "../model/events.ts";
import type { EndedAttempt } from "../model/handler.ts";
import { decodeInput } from "../model/input.ts";
import { readJob } from "../model/job-state.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import type { JobRecord } from "../model/records.ts";
import { parseStoredValue } from "../model/values.ts";
import { advanceJob } from "../model/writes.ts";
import type { WorkerRuntime } from "../runtime/context.ts";
import { attemptResultOf } from "./report.ts";
import type { ActiveExecution } from "./state.ts";

// Calls the hooks `onError` and `onSucceeded` in the worker that ran the attempt. Each call returns
// undefined if there is no hook to call, and otherwise a promise that never rejects.

/** Calls `onError` if storing this ending will fail the attempt. */
export function callOnError(
  runtime: WorkerRuntime,
  execution: ActiveExecution,
  ending: AttemptEnding,
): Promise<void> | undefined {
  const { record, abortReason, abortCauses } = execution;
  if (ending.status === "stopped" && abortReason === undefined) return undefined;
  const definition = runtime.definitions?.definitionOf(record.work);
  if (definition?.onError === undefined) return undefined;
  return guarded(runtime, record, "onError", async () => {
    const stored = recordAfter(runtime, record, ending);
    const result = attemptResultOf({ ending, stored, abortReason, abortCauses });
    if (result.outcome !== "failed") return;
    const willRetry = startWindowMs(readJob(stored)) > 0;
    // Read the Job again: it may have been cancelled, or the handler's `complete` may have been
    // committed. In both cases the attempt has not failed.
    const loading = runtime.store.loadJobs([record]);
    const [latest] = await (ending.completion ? loading : loading.catch(() => [record]));
    if (latest?.status === "cancelled" || (ending.completion && latest?.status === "succeeded"))
      return;
    const cause = abortReason ?? ending.error;
    const error = cause instanceof Error ? cause : wrap(cause, result.error?.message);
    await definition.onError?.({ ...describe(record), error, willRetry });
  });
}

/** Wraps a thrown value that is not an `Error`, and copies its `code`, as `onFailed` does. */
function wrap(cause: unknown, message: string | undefined): Error {
  const code = fieldOf(cause, "code");
  return Object.assign(new Error(message, { cause }), code === undefined ? {} : { code });
}

/** The Job as it would be if this ending were stored now. */
export function recordAfter(
  runtime: WorkerRuntime,
  record: JobRecord,
  ending: AttemptEnding,
): JobRecord {
  const { state, event } = endOf({ record }, ending, runtime.store.now());
  return advanceJob(record, state, event, runtime.retention).write?.next ?? record;
}

/** Calls `onSucceeded` if the attempt was stored as a success. */
export function callOnSucceeded(
  runtime: WorkerRuntime,
  { record, stored }: ActiveExecution,
): Promise<void> | undefined {
  if (stored?.status !== "succeeded") return undefined;
  const definition = runtime.definitions?.definitionOf(record.work);
  if (definition?.onSucceeded === undefined) return undefined;
  return guarded(runtime, record, "onSucceeded", async () => {
    const result = parseStoredValue(stored.result);
    await definition.onSucceeded?.({ ...describe(record), result });
  });
}

function describe(record: JobRecord): EndedAttempt {
  const { id, namespace, work } = record;
  const { spec } = readJob(record).job;
  const { input } = decodeInput(spec);
  const { priority = 0 } = spec;
  return { id, namespace, work, input, priority, attempt: attemptNumber(record) };
}

function guarded(
  { emit, store }: WorkerRuntime,
  record: JobRecord,
  hook: string,
  body: () => Promise<void>,
): Promise<void> {
  return inNeutralContext(body).catch((error: unknown) => {
    const cause = summarizeError(messageOf(error));
    const message = `${hook} of ${record.work} failed for ${record.id}: ${cause}`;
    emit(jobEvent("job.problem", record, { at: store.now(), message }));
  });
}
