import type { JobRow } from "@mesh/views";

// What a run's row says of it, in the list of Jobs and in a schedule's history.

/**
 * The exit code if it tells the reader anything. A handler's thrown error is stored as exit code 1
 * unless it names another, so that code counts only for a container.
 */
export const notableExitCode = (
  exitCode: number | undefined,
  isHandler: boolean | undefined,
): number | undefined => (exitCode === 0 || (isHandler && exitCode === 1) ? undefined : exitCode);

/** `exit code 7`, or `last exit code 7` for a run that has not failed for good. */
export function describeExit(
  { status, exitCode }: { readonly status?: string | undefined } & Pick<JobRow, "exitCode">,
  hasQueue: boolean | undefined,
): string | undefined {
  if (status === "succeeded" || notableExitCode(exitCode, hasQueue) === undefined) return undefined;
  return `${status === "failed" ? "" : "last "}exit code ${exitCode}`;
}

/** Why a fleet's run is queued, or that its node is lost. */
export function describeNodeWait({
  unplaced,
  lostNode,
}: Pick<JobRow, "unplaced" | "lostNode">): string | undefined {
  if (lostNode !== undefined) return `its node ${lostNode} sends no heartbeat`;
  return unplaced && `no node can take it (${unplaced})`;
}
