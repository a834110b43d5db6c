import { hookJobOf } from "../model/failure-hook.ts";
import { readJob } from "../model/job-state.ts";
import { isFinished } from "../model/phase.ts";
import type { JobWrite } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";

/** A Job that fails at its deadline counts only once its attempt has stopped. */
export function failsForGood(write: JobWrite | undefined): boolean {
  return write?.next?.status === "failed" && isFinished(write.next) && !isFinished(write.before);
}

/** The write with the Job that calls `onFailed`, if it needs one. Refresh the definitions first. */
export function withFollowUp(runtime: Runtime, write: JobWrite): JobWrite {
  const { definitions, newId, store, retention } = runtime;
  if (!write.next || !failsForGood(write) || !definitions?.hasOnFailed(write.next.work)) {
    return write;
  }
  const context = { uid: newId(), now: store.now(), retention };
  return { ...write, followUp: hookJobOf(readJob(write.next), context) };
}
