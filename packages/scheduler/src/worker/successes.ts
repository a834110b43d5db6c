import { firstSuccessEvent } from "../events.ts";
import type { AttemptEnding } from "../handlers/tools.ts";
import { errorOf } from "../handlers/values.ts";
import { firstSuccess } from "../jobs/writes.ts";
import { inBatches } from "../runtime/batcher.ts";
import type { Runtime } from "../runtime/context.ts";
import { keyText } from "../stores/records.ts";
import type { Running } from "./state.ts";

// Most attempts are the first of their Job, and succeed. That is stored as columns, from which
// `replayJob` derives its state, so these attempts are written without building that state at all.

/** Whether `successWriter` can store this ending. */
export function isFirstSuccess(
  { record, isReleased }: Running,
  { status, result }: AttemptEnding,
): boolean {
  return (
    status === "stopped" &&
    !isReleased &&
    !errorOf(result) &&
    (record.history ?? record.scheduleUid) === undefined
  );
}

/**
 * Returns a function that completes Jobs in shared statements. `onWritten` gets false after a
 * conflict or an error, and must then report the attempt like any other.
 */
export function successWriter(
  { store, retention, emit }: Runtime,
  onWritten: (attempt: Running, isStored: boolean) => void,
): (attempt: Running) => void {
  return inBatches(async (attempts: readonly Running[]) => {
    const at = store.now();
    const writes = attempts.map(({ record, ttlSeconds, ending }) =>
      firstSuccess(record, {
        at,
        keepSeconds: ttlSeconds ?? retention.jobSeconds,
        result: ending?.result,
      }),
    );
    const keys = await store.saveJobs(writes).catch(() => []);
    const written = keys.length === writes.length ? undefined : new Set(keys.map(keyText));
    for (const attempt of attempts) {
      const isStored = written?.delete(keyText(attempt.record)) ?? true;
      if (isStored) emit(firstSuccessEvent(attempt.record, at));
      onWritten(attempt, isStored);
    }
  }, store.writers);
}
