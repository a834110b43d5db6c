import { jobEvent } from "../../model/events.ts";
import type { Execution } from "./execution.ts";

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
export function warn(execution: Execution, code: string, text: string, subject = ""): void {
  const { emit, store } = execution.runtime;
  const { record } = execution;
  const key = JSON.stringify([record.work, code, subject]);
  execution.reporter?.logOnce(`warning: ${text}`);
  const known = reported.get(emit) ?? new Set();
  if (known.has(key)) return;
  reported.set(emit, known.size < MAX_REMEMBERED ? known.add(key) : new Set([key]));
  const message = `in the Job ${record.id} of ${record.work}, ${text}`;
  emit({ ...jobEvent("worker.warning", record, { at: store.now(), message }), code });
}
