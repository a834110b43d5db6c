// The rules for the delays of a `List` backoff, which specs, `nextRetry` and manifests share.

import { type Check, type Diagnostic, listOf, numberFrom, problem } from "@mesh/input";
import { backoffLimitOf, type JobPolicy, MAX_SECONDS } from "../model/spec.ts";

/** How many delays a list can have. Each Job stores its own copy of the list. */
export const MAX_DELAYS = 100;

/** The check for `delaysSeconds`. */
export function shapeOfDelays(): Check {
  const delays = listOf(numberFrom(0, MAX_SECONDS), 1);
  return (value, pointer, problems) => {
    if (Array.isArray(value) && value.length > MAX_DELAYS) {
      problems.push(
        problem("limit.range", pointer, `must have at most ${MAX_DELAYS} delays`, {
          found: String(value.length),
          help: "shorten the list: the last delay repeats",
        }),
      );
    } else delays(value, pointer, problems);
  };
}

/**
 * The error for a policy without `backoffLimit` whose list has more delays than the default limit
 * has retries. An explicit limit is a choice, and may be lower. The policy need not be valid. Merge
 * a handler's defaults first, since they may have a limit.
 */
export function checkUnusedDelays(
  policy: Pick<JobPolicy, "backoff" | "backoffLimit">,
): Diagnostic | undefined {
  const { backoff, backoffLimit } = policy;
  if (backoff?.kind !== "List" || backoffLimit !== undefined) return undefined;
  const count = Array.isArray(backoff.delaysSeconds) ? backoff.delaysSeconds.length : 0;
  const retries = backoffLimitOf(policy);
  // `shapeOfDelays` reports a list that is too long for any limit.
  if (count <= retries || count > MAX_DELAYS) return undefined;
  const message = `there are ${count} delays, but only ${retries} retries without backoffLimit`;
  return problem("backoff.unused-delays", "/backoff/delaysSeconds", message, {
    help: `add backoffLimit: ${count} to use every delay`,
  });
}
