import { jobEvent } from "../../model/events.ts";
import type { AttemptHandle } from "./attempt.ts";

/** Reports a mistake in an event and in the Job's log, once for each handler and `subject`. */
export type Warn = (code: string, message: string, subject?: string) => void;

/** Beyond this many, a scheduler forgets what it has reported. */
const MAX_REMEMBERED = 10_000;

/** By the `emit` of each scheduler. */
const reported = /* @__PURE__ */ new WeakMap<object, Set<string>>();

/** `log` writes to the Job's log. */
export function warnerOf({ runtime, attempt }: AttemptHandle, log: (text: string) => void): Warn {
  const { emit, store } = runtime;
  return (code, text, subject = "") => {
    const { record } = attempt;
    const key = JSON.stringify([record.work, code, subject]);
    const known = reported.get(emit) ?? new Set();
    if (known.has(key)) return;
    reported.set(emit, known.size < MAX_REMEMBERED ? known.add(key) : new Set([key]));
    log(`warning: ${text}`);
    const message = `in the Job ${record.id} of ${record.work}, ${text}`;
    emit({ ...jobEvent("worker.warning", record, { at: store.now(), message }), code });
  };
}
