import type { WorkSpec } from "../model/job-state.ts";
import type { Definitions, Runtime } from "../runtime/context.ts";

/** The handlers that each scheduler has warned of. */
const reported = /* @__PURE__ */ new WeakMap<Definitions, Set<string>>();

/**
 * Warns, once for each handler, of a Job or template that has a backoff but can never wait for it:
 * only a counted retry does. `merged` includes the defaults of the handler. A `backoffLimit` of 0
 * is deliberate, because it overrides a shared policy.
 */
export function warnOfUnusedBackoff(
  { definitions, emit, store }: Runtime,
  merged: Pick<WorkSpec, "work" | "backoff" | "backoffLimit">,
): void {
  const { work, backoff, backoffLimit } = merged;
  if (backoffLimit !== undefined || backoff === undefined || backoff.kind === "None") return;
  // The defaults of a handler that no worker has declared yet may still bring a limit.
  if (definitions === undefined || definitions.awaitsDefaults(merged) !== undefined) return;
  const works = reported.get(definitions) ?? new Set();
  if (works.has(work)) return;
  reported.set(definitions, works.add(work));
  const message =
    `a Job of ${work} has a backoff but no backoffLimit, so it is not retried: ` +
    "set backoffLimit to the number of retries";
  emit({ type: "worker.warning", code: "backoffWithoutLimit", at: store.now(), work, message });
}
