import { checkList, checkString, quote } from "@mesh/input";
import type { JobStatus } from "../model/job.ts";

/** A Job that must succeed before another starts. `expired` means removed without a success. */
export interface Dependency {
  readonly id: string;
  readonly status: JobStatus | "expired";
}

/** What a Job does about a dependency that ends without succeeding. */
export type DependencyFailurePolicy = "Wait" | "Fail" | "Continue";

/** What becomes of a Job that waits for others. */
export type DependencyDecision =
  | { readonly action: "start" }
  | { readonly action: "wait"; readonly blockedBy: readonly Dependency[] }
  | { readonly action: "cancel"; readonly message: string };

/**
 * Whether a Job that depends on other Jobs starts, waits or is cancelled. It starts once all its
 * dependencies have succeeded, and is cancelled once one of them was cancelled or has expired. A
 * failed dependency keeps the Job waiting, because a manual retry can still succeed.
 *
 * @example
 * decideDependencies([{ id: "a", status: "failed" }]).action; // "wait"
 */
export function decideDependencies(dependencies: readonly Dependency[]): DependencyDecision;
/**
 * Whether a Job that depends on other Jobs starts, waits, is cancelled or fails. With `Wait`, the
 * default, a failed dependency keeps the Job waiting. With `Fail`, any dependency that ends without
 * success fails the Job. With `Continue`, the Job starts once all have ended.
 */
export function decideDependencies(
  dependencies: readonly Dependency[],
  onFailure: DependencyFailurePolicy | undefined,
): DependencyDecision | { readonly action: "fail"; readonly message: string };
export function decideDependencies(
  dependencies: readonly Dependency[],
  onFailure: DependencyFailurePolicy = "Wait",
): DependencyDecision | { readonly action: "fail"; readonly message: string } {
  checkString(onFailure, "onFailure");
  if (!["Wait", "Fail", "Continue"].includes(onFailure)) {
    throw new TypeError(`onFailure must be Wait, Fail or Continue, found ${quote(onFailure)}`);
  }
  for (const dependency of checkList(dependencies, "dependencies")) {
    checkString(dependency?.id, "dependencies[].id");
    checkString(dependency.status, "dependencies[].status");
  }
  const blockedBy: Dependency[] = [];
  for (const dependency of dependencies) {
    const { id, status } = dependency;
    if (status === "succeeded") continue;
    const hasEnded = status === "failed" || status === "cancelled" || status === "expired";
    if (!hasEnded || (status === "failed" && onFailure === "Wait")) blockedBy.push(dependency);
    else if (onFailure !== "Continue") {
      const message = `its dependency ${id} ${ENDINGS[status]}`;
      return { action: onFailure === "Fail" ? "fail" : "cancel", message };
    }
  }
  return blockedBy.length === 0 ? { action: "start" } : { action: "wait", blockedBy };
}

const ENDINGS = {
  failed: "failed",
  cancelled: "was cancelled",
  expired: "expired without succeeding",
};
