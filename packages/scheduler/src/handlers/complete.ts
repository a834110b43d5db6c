import { mapOf } from "@mesh/input";
import { currentTask } from "@mesh/jobs";
import type { CompleteOptions } from "../model/handler.ts";
import { readJob } from "../model/job-state.ts";
import type { JobWrite } from "../model/records.ts";
import { encodeOutcome } from "../model/values.ts";
import { advanceJob, withResult } from "../model/writes.ts";
import { partsOf } from "../stores/optional.ts";
import { check, whatever } from "../validation/input.ts";
import { type AttemptHandle, leaseLost } from "./attempt.ts";

/**
 * Writes the Job's success in the handler's transaction, and returns that write. The version guard
 * makes it exclusive: once another worker has taken over, it rejects and the handler rolls back.
 */
export async function completeWithin(
  { runtime, attempt: { record } }: AttemptHandle,
  options: CompleteOptions,
): Promise<JobWrite> {
  check(
    options,
    mapOf({ transaction: whatever }, { result: whatever }),
    "complete received invalid options",
  );
  const { store, retention } = runtime;
  const state = readJob(record);
  const success = { type: "taskReported", status: "stopped", exitCode: 0 } as const;
  const event = { ...success, taskId: currentTask(state).id, at: store.now() };
  const result = options.result === undefined ? undefined : encodeOutcome(options.result);
  const write = withResult(advanceJob(record, state, event, retention).write, result);
  if (write?.next?.status === "succeeded") {
    const { transaction } = options;
    const save = (own: unknown): Promise<boolean> => partsOf(store).jobData.saveWithin(own, write);
    if (await (store.bindCall?.(transaction, save) ?? save(transaction))) return write;
  }
  throw leaseLost(`${record.id} was not completed`);
}
