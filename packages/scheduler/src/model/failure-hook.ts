import type { Instant } from "@mesh/input";
import { createJob, currentTask, failureReasonOf } from "@mesh/jobs";
import { ttlSecondsOf } from "@mesh/jobs/internal";
import { copyOfInput } from "./input.ts";
import { type FailureReport, newRecord, startsOf, type WorkState } from "./job-state.ts";
import { explainCause } from "./losses.ts";
import type { JobRecord } from "./records.ts";
import type { WorkSpec } from "./spec.ts";
import { keepSecondsOf, type Retention } from "./writes.ts";

// A definition's `undo` and `onFailed` run as one Job, which is stored in the same transaction as
// the failure or cancellation. So it survives a crash, is retried, and shows in every list like any
// other Job. A callback would not do, as the process that ends a Job need not have its handler.

/** The name of the handler that calls this handler's `onFailed`. */
const hookNameOf = (work: string): string => `${work}.onFailed`;

/** The same for `undo`, followed by `onFailed`. A worker without `undo` does not claim it. */
const undoNameOf = (work: string): string => `${work}.undo`;

/** The inverse of those two, and the name itself for any other handler. */
export const ownerOfHook = (work: string): string => work.replace(/\.(onFailed|undo)$/, "");

export const hasUndo = (definition: { readonly undo?: object | undefined } | undefined): boolean =>
  Object.keys(definition?.undo ?? {}).length > 0;

/** The names of the handlers that run the hooks of this definition. */
export const hookNamesOf = (
  work: string,
  definition: { readonly undo?: object | undefined; readonly onFailed?: unknown },
): readonly string[] => [
  ...(definition.onFailed === undefined ? [] : [hookNameOf(work)]),
  ...(hasUndo(definition) ? [undoNameOf(work)] : []),
];

/** The 20 retries take about nine hours. */
const RETRIES = {
  backoffLimit: 20,
  backoff: { kind: "Exponential", delaySeconds: 1, maxSeconds: 3600 },
} as const;

/** With a generated id after it, this much of the failed Job's id fits into an id. */
const MAX_PREFIX = 150;

interface HookOptions {
  readonly uid: string;
  readonly now: Instant;
  readonly retention: Retention;
  readonly undoes?: boolean;
}

/** The Job that undoes the steps of this finished Job, and reports its failure to `onFailed`. */
export function hookJobOf(
  state: WorkState,
  { uid, now, retention, undoes }: HookOptions,
): JobRecord {
  const { id, namespace, spec, status } = state.job;
  const hook: WorkSpec = {
    ...RETRIES,
    ...copyOfInput(spec),
    name: undoes ? "undo" : "on-failed",
    work: undoes ? undoNameOf(spec.work) : hookNameOf(spec.work),
    // Once it has done its work, the copy of the input is kept no longer than the original.
    ttlSecondsAfterSucceeded:
      ttlSecondsOf(spec, status) ?? Math.min(keepSecondsOf(retention, status), 366 * 86_400),
  };
  const prefix = id.slice(0, MAX_PREFIX).replace(/\p{Cs}$/u, "");
  const jobId = `${prefix}-${undoes ? "undo" : "failed"}-${uid}`;
  return newRecord(createJob(hook, { jobId, namespace, now }), {
    failure: status === "failed" ? reportOf(state) : undefined,
    undoes: undoes ? id : undefined,
  });
}

function reportOf(state: WorkState): FailureReport {
  const { id, reason = "backoffLimit" } = state.job;
  const { exitCode } = currentTask(state);
  return {
    id,
    attempts: startsOf(state).count,
    reason,
    error: errorTextOf(state),
    exitCode: exitCode === 1 ? undefined : exitCode || undefined,
  };
}

/** The codes with which a handler's signal is aborted for the same causes. */
const CODES: Readonly<Record<string, string>> = {
  deadlineExceeded: "deadline",
  nodeLost: "leaseLost",
};

/**
 * What the handler threw, or else an error in the same format with the last message as its cause.
 */
function errorTextOf(state: WorkState): string {
  const cause = failureReasonOf(state);
  const { message } = currentTask(state);
  if (cause === undefined && message) return message;
  const reason = cause ?? state.job.reason ?? "backoffLimit";
  const last = state.tasks.findLast((task) => task.message)?.message;
  const code = CODES[reason];
  return [
    `Error: ${explainCause(reason, state)}`,
    code && `  code: ${code}`,
    last && `Caused by: ${last}`,
  ]
    .filter(Boolean)
    .join("\n");
}
