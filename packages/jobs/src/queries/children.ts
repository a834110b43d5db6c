import { argumentTypeError, checkObject } from "@mesh/input";

/** What is known of the Jobs that a parent has created in one call. */
export interface ChildrenFacts {
  /** At least one child is pending or running. */
  readonly hasUnfinished: boolean;
  /** At least one child has failed with no retry left, or was cancelled. */
  readonly hasFailed: boolean;
}

/**
 * Whether a parent keeps waiting for its children, fails, or continues with their outcomes.
 *
 * @example decideChildren({ hasUnfinished: true, hasFailed: true }, "Continue"); // "wait"
 */
export function decideChildren(
  facts: ChildrenFacts,
  onFailure: "Fail" | "Continue",
): "wait" | "fail" | "continue" {
  const { hasUnfinished, hasFailed } = checkObject(facts, "facts");
  if (typeof hasUnfinished !== "boolean" || typeof hasFailed !== "boolean") {
    throw argumentTypeError("facts.hasUnfinished and facts.hasFailed must be true or false");
  }
  if (onFailure !== "Fail" && onFailure !== "Continue") {
    throw argumentTypeError('onFailure must be "Fail" or "Continue"');
  }
  if (hasFailed && onFailure === "Fail") return "fail";
  return hasUnfinished ? "wait" : "continue";
}
