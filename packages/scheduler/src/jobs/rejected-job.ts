import { createJob, currentTask, isJobSpecError, type TransitionEvent } from "@mesh/jobs";
import type { EnqueuedJob } from "../model/enqueued-job.ts";
import { type EnqueuedSpec, newRecord, readJob, type WorkSpec } from "../model/job-state.ts";
import type { JobKey, JobRecord, JobWrite } from "../model/records.ts";
import { advanceByAll } from "../model/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import { givenFieldsOf, nameOf } from "./enqueue.ts";
import { withFollowUp } from "./follow-up.ts";

interface Rejection extends JobKey {
  readonly uid: string | undefined;
  readonly reason: string;
}

/**
 * Builds the failed Job that records an invalid `enqueue` call from SQL, and the Job that calls its
 * `onFailed`. It has the call's input and the handler's default policy, so `retry` can run it.
 */
export function rejectedJob(
  runtime: Runtime,
  { work, input, group, priority, unique }: EnqueuedJob,
  { namespace, id, uid, reason }: Rejection,
): { readonly record: JobRecord; readonly hook: JobRecord | undefined } {
  const { store, definitions, retention } = runtime;
  const at = store.now();
  const given = { work, input, group, priority };
  const merged = definitions?.withDefaults(given) ?? given;
  const spec: EnqueuedSpec = { ...merged, name: nameOf(work), given: givenFieldsOf(given) };
  const awaitsDefaults = definitions?.awaitsDefaults(given);
  const created = createWithInput(spec, { jobId: id, namespace, now: at });
  const pending = newRecord(created, { uid, unique, awaitsDefaults });
  const state = readJob(pending);
  const taskId = currentTask(state).id;
  const message = `the call in SQL was invalid: ${reason}`;
  const events: readonly TransitionEvent[] = [
    { type: "taskAssigned", taskId, nodeId: "sql", at },
    { type: "taskReported", taskId, status: "failed", exitCode: 1, message, isPermanent: true, at },
  ];
  const write = advanceByAll(pending, state, events, retention).write as JobWrite;
  const record = { ...(write.next as JobRecord), flow: pending.flow };
  return { record, hook: withFollowUp(runtime, write).followUp };
}

/** Creates the Job. An invalid input, such as one nested too deeply, is kept as its JSON text. */
function createWithInput(spec: WorkSpec, options: Parameters<typeof createJob>[1]) {
  try {
    return createJob(spec, options);
  } catch (error) {
    if (!isJobSpecError(error)) throw error;
    return createJob({ ...spec, input: JSON.stringify(spec.input) }, options);
  }
}
