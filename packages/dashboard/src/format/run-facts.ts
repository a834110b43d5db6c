import { type Attention, excerpt, type JobRow, summarizeError } from "@mesh/views";
import { readable } from "./times.ts";

// What a run's row says of it, in the list of Jobs, in a schedule's history and on a card.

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

/** A row's error, from shortly before the match of a search: a narrow row clips the end. */
export const errorExcerpt = (error: string, search = ""): string =>
  excerpt(error, error.toLowerCase().indexOf(search.toLowerCase()));

/** The conditions whose message Mesh has written. */
const OWN_TEXTS: readonly Attention["condition"][] = [
  "overdue",
  "noWorker",
  "behind",
  "blocked",
  "replaced",
];

/**
 * A card's message. Mesh's own becomes a sentence with local times; a Job's output is unchanged.
 */
export function attentionDetail(
  { kind, condition, message }: Pick<Attention, "kind" | "condition" | "message">,
  now: number,
): string {
  const line = summarizeError(message);
  if (kind !== "missed" && !OWN_TEXTS.includes(condition)) return line;
  return readable(`${line.charAt(0).toUpperCase()}${line.slice(1)}.`, now);
}
