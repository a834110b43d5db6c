import type { TaskReport } from "@mesh/protocol";
import type { Exit } from "../engine/engine.ts";
import { isEngineError, messageOf } from "../engine/errors.ts";

export type FailureReason = NonNullable<Extract<TaskReport, { status: "failed" }>["reason"]>;

/** How a container's run ended: with a code of its own, or as a failure with its reason. */
export type RunEnd =
  | { readonly kind: "code"; readonly exitCode: number; readonly message?: string }
  | {
      readonly kind: "failure";
      readonly reason: FailureReason;
      readonly exitCode?: number;
      readonly message?: string;
    };

/** A message or output is at most this long in a report. */
export const TEXT_LIMIT = 4096;

/**
 * What an exit means. A container that ran out of memory failed whatever its exit code, since the
 * kernel may have killed only a child; an end that nobody saw is never read as success.
 */
export function runEndOf(exit: Exit): RunEnd {
  if (exit.kind !== "code") return failure(exit.kind, exit.message);
  if (!exit.outOfMemory) return { kind: "code", exitCode: exit.exitCode };
  return { ...failure("outOfMemory", "out of memory"), exitCode: exit.exitCode };
}

/** Converts a failed start into the end of its run. `engineError` blames the node. */
export function runEndOfError(error: unknown): Extract<RunEnd, { kind: "failure" }> {
  const message = messageOf(error);
  const isEngineFault = isEngineError(error) && error.code !== "neverStarted";
  // The engine puts the cause last; earlier text can be a quoted command.
  const isDiskFull = /ENOSPC: no space|no space left on device(: unknown)?\W*$/i.test(message);
  return failure(isEngineFault || isDiskFull ? "engineError" : "neverStarted", message);
}

export function failure(
  reason: FailureReason,
  message: string,
): Extract<RunEnd, { kind: "failure" }> {
  return { kind: "failure", reason, message: message.slice(0, TEXT_LIMIT) };
}

/** Whether the run exited with code 0. */
export function isSuccess(end: RunEnd): boolean {
  return end.kind === "code" && end.exitCode === 0;
}

/** A run's end as a task's report: `stopped` with a code, or `failed` with a reason. */
export function taskReportOf(end: RunEnd): TaskReport {
  if (end.kind === "code") return { status: "stopped", exitCode: end.exitCode };
  const { kind: _, ...rest } = end;
  return { status: "failed", ...rest };
}

export function taskEndOf(exit: Exit): TaskReport {
  return taskReportOf(runEndOf(exit));
}
