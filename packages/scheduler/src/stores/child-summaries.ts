// The summaries that a parent Job reads of its children. A summary leaves out the child's attempts,
// so its size does not grow with retries.

import type { Instant } from "@mesh/input";
import { explainJobReason, type JobReason } from "@mesh/jobs";
import { factsOf, storedState } from "../model/job-state.ts";
import type { JobRecord } from "../model/records.ts";

/** What a parent reads of a child. `history` is left out for one that has succeeded. */
export type ChildRow = Pick<
  JobRecord,
  "id" | "status" | "facts" | "result" | "history" | "endedAt"
>;

export interface ChildSummary {
  /** The child's position in the list that was passed to `children`. */
  readonly index: number;
  readonly id: string;
  readonly status: string;
  /** Undefined while the child is unfinished. */
  readonly endedAt: Instant | undefined;
  /** The JSON of an `Outcome`. */
  readonly result: string | undefined;
  /** Why the child failed or was cancelled, without stack frames. Undefined for other statuses. */
  readonly error: string | undefined;
}

export interface ChildSummaries {
  readonly rows: readonly ChildSummary[];
  /** The total size of the children's results, even if the results were omitted from `rows`. */
  readonly bytes: number;
}

const MAX_ERROR_LENGTH = 1_000;

export const hasFailed = ({ status }: Pick<ChildSummary, "status">): boolean =>
  status === "failed" || status === "cancelled";

export function summarizeChild(child: ChildRow): ChildSummary {
  const { job, tasks } = storedState(child);
  return {
    index: factsOf(child).parent?.index as number,
    id: child.id,
    status: child.status,
    endedAt: child.endedAt ?? job?.completedAt,
    result: child.result,
    error: hasFailed(child) ? childErrorOf(job?.reason, tasks?.at(-1)?.message) : undefined,
  };
}

/** The `error` of a child, from the reason of its end and the message of its last attempt. */
export function childErrorOf(reason: JobReason | undefined, message: string | undefined): string {
  const text = message ?? (reason ? explainJobReason(reason) : "it was cancelled");
  // Copies the string, because a slice would keep the whole message in memory.
  return structuredClone(text.replace(/\n +at .*/g, "").slice(0, MAX_ERROR_LENGTH));
}
