import { firstSuccessEvent } from "../events.ts";
import { firstSuccess } from "../jobs/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import { keyText } from "../stores/records.ts";
import type { AttemptEnding } from "./execute.ts";
import type { Running } from "./state.ts";

// Most attempts are the first of their Job, and succeed. Such a Job is stored as columns, from which
// `replayJob` derives its state, so these attempts are written without building that state at all.

/** Whether `storeSuccesses` can store this ending. */
export function isFirstSuccess(
  { record, isReleased }: Running,
  { status }: AttemptEnding,
): boolean {
  return (
    status === "stopped" && !isReleased && (record.history ?? record.scheduleUid) === undefined
  );
}

/**
 * Completes the Jobs in one statement, and returns for each whether that worked. After a conflict
 * or an error, the caller reports the attempt like any other.
 */
export async function storeSuccesses(
  { store, retention, emit }: Runtime,
  attempts: readonly Pick<Running, "record" | "spec">[],
): Promise<readonly boolean[]> {
  const at = store.now();
  const writes = attempts.map(({ record, spec }) => firstSuccess(record, spec, retention, at));
  const keys = await store.saveJobs(writes).catch(() => []);
  const written = keys.length === writes.length ? undefined : new Set(keys.map(keyText));
  return attempts.map(({ record }) => {
    if (written?.delete(keyText(record)) === false) return false;
    emit(firstSuccessEvent(record, at));
    return true;
  });
}
