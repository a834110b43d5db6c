import {
  argumentTypeError,
  type Check,
  type Diagnostic,
  describeProblems,
  type Instant,
  instant,
  later,
  mapOf,
  text,
  wholeNumber,
} from "@mesh/input";
import { shapesOfRetryPolicy } from "../parse/spec.ts";
import { type NextRetry, planRetry, type RetryPolicy } from "../policy/retry.ts";

const policyShape: Check = /* @__PURE__ */ later(() => mapOf({}, shapesOfRetryPolicy()));
const optionsShape: Check = /* @__PURE__ */ later(() =>
  mapOf(
    { failures: wholeNumber(1, Number.MAX_SAFE_INTEGER), now: instant },
    { createdAt: instant, seed: text },
  ),
);

/**
 * Whether to retry work that has just failed, and when. A Job with this policy does the same. There
 * is no retry if its delay would reach the deadline. Throws a `TypeError` that names each invalid,
 * missing or unknown field.
 */
export function nextRetry(
  policy: RetryPolicy,
  options: {
    /** How many attempts have failed, including this one. */
    readonly failures: number;
    /** When this attempt failed. The delay counts from here. */
    readonly now: Instant;
    /** From when `activeDeadlineSeconds` counts. Required if the policy has it. */
    readonly createdAt?: Instant | undefined;
    /** What `jitter` is computed from, such as the work's id. Required if the backoff has it. */
    readonly seed?: string | undefined;
  },
): NextRetry {
  checkShape(policy, "policy", policyShape);
  checkShape(options, "options", optionsShape);
  const { backoff, activeDeadlineSeconds = Infinity } = policy;
  const { failures, now, createdAt, seed } = options;
  if (createdAt === undefined && activeDeadlineSeconds !== Infinity) {
    throw argumentTypeError("createdAt is required, because activeDeadlineSeconds counts from it");
  }
  // With a default seed, everything that fails together would also be retried together.
  if (seed === undefined && backoff?.kind !== "None" && backoff?.jitter) {
    throw argumentTypeError("seed is required with jitter: pass the work's id or a random string");
  }
  const deadline = (createdAt ?? now) + activeDeadlineSeconds * 1000;
  return planRetry(policy, { failures, now, deadline, jobId: seed ?? "unused" });
}

function checkShape(value: unknown, argument: string, shape: Check): void {
  const problems: Diagnostic[] = [];
  shape(value, "", problems);
  if (problems.length === 0) return;
  throw argumentTypeError(describeProblems(`invalid ${argument}`, problems));
}
