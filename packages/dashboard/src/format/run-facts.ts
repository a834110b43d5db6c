import type { JobRow } from "@mesh/views";

// What a run's row says of it, in the list of Jobs and in a schedule's history.

/** `exit code 7`. A handler's thrown error is stored as exit code 1, unless it names another. */
export function describeExit(
  { status, exitCode = 0 }: { readonly status?: string | undefined } & Pick<JobRow, "exitCode">,
  hasQueue: boolean | undefined,
): string | undefined {
  const isShown = status !== "succeeded" && exitCode !== 0 && !(hasQueue && exitCode === 1);
  if (!isShown) return undefined;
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
