import { jobEvent } from "../../model/events.ts";
import { describeLoss, type Loss } from "../../model/lost-values.ts";
import { encodeOutcome, errorOf, MAX_RESULT_BYTES } from "../../model/values.ts";
import type { AttemptHandle } from "./attempt.ts";

/**
 * The most warnings that a scheduler remembers to avoid repeats. Beyond that it forgets them all.
 */
const MAX_REMEMBERED = 10_000;

/** The warnings already emitted, by scheduler (identified by its `emit` function). */
const reported = /* @__PURE__ */ new WeakMap<object, Set<string>>();

/**
 * Warns of a mistake in a handler. It is written to the Job's log, and emitted as an event only
 * once per handler, `code` and `subject`.
 */
export function warn(handle: AttemptHandle, code: string, text: string, subject = ""): void {
  const { emit, store } = handle.runtime;
  const { record } = handle.attempt;
  const key = JSON.stringify([record.work, code, subject]);
  handle.tools?.logOnce(`warning: ${text}`);
  const known = reported.get(emit) ?? new Set();
  if (known.has(key)) return;
  reported.set(emit, known.size < MAX_REMEMBERED ? known.add(key) : new Set([key]));
  const message = `in the Job ${record.id} of ${record.work}, ${text}`;
  emit({ ...jobEvent("worker.warning", record, { at: store.now(), message }), code });
}

/** Encodes a value as the JSON of an `Outcome`, and warns if JSON loses a part of the value. */
export function encodeOrWarn(
  handle: AttemptHandle,
  what: string,
  value: unknown,
  maxBytes = MAX_RESULT_BYTES,
  losses: Loss[] = [],
): string {
  const json = encodeOutcome(value, maxBytes, losses);
  if (losses[0] && !errorOf(json))
    warn(handle, "valueNotStored", `in ${what}, ${describeLoss(losses[0])}`, what);
  return json;
}
