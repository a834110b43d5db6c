import type { JobRecord } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";

/** The running attempt that steps, progress, logs and `complete` write for. */
export interface AttemptHandle {
  readonly runtime: Runtime;
  /** Its worker keeps `record` current. */
  readonly attempt: { readonly record: JobRecord };
  readonly signal: () => AbortSignal;
}

/** What `snooze` returns. A step that returns it is left unfinished, and throws it. */
export const SNOOZE: unknown = /* @__PURE__ */ new Error("the Job is snoozed");

/** The error of a write by an attempt that no longer has its Job. */
export function leaseLost(what: string): Error {
  const message = `${what}: the attempt lost its lease, was cancelled or passed its deadline`;
  return Object.assign(new Error(message), { code: "leaseLost" });
}
