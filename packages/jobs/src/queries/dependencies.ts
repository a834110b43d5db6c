import { checkList, checkString } from "@mesh/input";
import type { JobStatus } from "../model/job.ts";

/** A Job that must succeed before another starts. `expired` means removed without a success. */
export interface Dependency {
  readonly id: string;
  readonly status: JobStatus | "expired";
}

/** What becomes of a Job that waits for others. */
export type DependencyDecision =
  | { readonly action: "start" }
  | { readonly action: "wait"; readonly blockedBy: readonly Dependency[] }
  | { readonly action: "cancel"; readonly message: string };

/**
 * Starts a Job once all its dependencies have succeeded, and cancels it once one of them never can.
 * A failed one keeps it waiting, because a retry can still succeed.
 *
 * @example
 * decideDependencies([{ id: "a", status: "failed" }]).action; // "wait"
 */
export function decideDependencies(dependencies: readonly Dependency[]): DependencyDecision {
  for (const dependency of checkList(dependencies, "dependencies")) {
    checkString(dependency?.id, "dependencies[].id");
    checkString(dependency.status, "dependencies[].status");
  }
  const blockedBy = dependencies.filter(({ status }) => status !== "succeeded");
  const unsatisfiable = blockedBy.find(
    ({ status }) => status === "cancelled" || status === "expired",
  );
  if (unsatisfiable !== undefined) {
    const cause =
      unsatisfiable.status === "cancelled" ? "was cancelled" : "expired without succeeding";
    return { action: "cancel", message: `its dependency ${unsatisfiable.id} ${cause}` };
  }
  return blockedBy.length === 0 ? { action: "start" } : { action: "wait", blockedBy };
}
