import type { WorkSpec } from "../model/job-state.ts";
import type { Definitions, Runtime } from "../runtime/context.ts";

/** For each scheduler, the handlers whose unused backoff it has already warned of. */
const reported = /* @__PURE__ */ new WeakMap<Definitions, Set<string>>();

/**
 * Warns, once per handler, of a Job or template that has a `backoff` but no `backoffLimit`, and so
 * is never retried. `merged` includes the handler's defaults. An explicit limit of 0 is taken as
 * deliberate, since it can override a shared policy.
 */
export function warnOfUnusedBackoff(
  { definitions, emit, store }: Runtime,
  merged: Pick<WorkSpec, "work" | "backoff" | "backoffLimit">,
): void {
  const { work, backoff, backoffLimit } = merged;
  if (backoffLimit !== undefined || backoff === undefined || backoff.kind === "None") return;
  // No warning yet if no worker has declared the handler: its defaults may include a limit.
  if (definitions === undefined || definitions.awaitsDefaults(merged) !== undefined) return;
  const works = reported.get(definitions) ?? new Set();
  if (works.has(work)) return;
  reported.set(definitions, works.add(work));
  const message =
    `a Job of ${work} has a backoff but no backoffLimit, so it is not retried: ` +
    "set backoffLimit to the number of retries";
  emit({ type: "worker.warning", code: "backoffWithoutLimit", at: store.now(), work, message });
}
