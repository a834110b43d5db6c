import {
  argumentRangeError,
  checkNumber,
  checkObject,
  checkString,
  checkTime,
  type Instant,
} from "@mesh/input";
import {
  checkState,
  currentTask,
  isTerminalJob,
  type Job,
  type JobReason,
  type JobState,
  type Task,
} from "../model/job.ts";
import type { Backoff, FailureRule, JobPolicy } from "../model/spec.ts";
import { deadlineOf } from "./deadlines.ts";

/** The fields of a policy that decide whether and when a counted failure is retried. */
export type RetryPolicy = Pick<JobPolicy, "backoffLimit" | "backoff" | "activeDeadlineSeconds">;

/** When the next attempt may start, or why there is none. */
export type NextRetry =
  | { readonly retry: true; readonly at: Instant; readonly delaySeconds: number }
  | { readonly retry: false; readonly reason: "backoffLimit" | "deadlineExceeded" };

/** What to do after a failure: retry and count it, retry and ignore it, or end the Job. */
export type RetryDecision =
  | { readonly retry: "counted" | "ignored" }
  | { readonly retry: false; readonly reason: JobReason };

/** What follows a failed attempt. Checks the deadline, the failure rules, then the retry limit. */
export function decideRetry(
  job: Job<JobPolicy>,
  failed: Task,
  at: Instant,
  isWorkerError = false,
): RetryDecision {
  const deadline = deadlineOf(job);
  if (deadline !== undefined && at >= deadline) {
    return { retry: false, reason: "deadlineExceeded" };
  }
  const policy = job.spec.failurePolicy;
  const mayIgnore = job.ignoredFailures < (policy?.maxIgnored ?? 10);
  if (isWorkerError && mayIgnore) return { retry: "ignored" };
  const rule = policy?.rules.find((candidate) => matchesRule(candidate, failed));
  if (rule?.action === "Fail") return { retry: false, reason: "failurePolicy" };
  if (rule?.action === "Ignore" && mayIgnore) return { retry: "ignored" };
  if (isOverLimit(job.spec, job.attempts)) return { retry: false, reason: "backoffLimit" };
  return { retry: "counted" };
}

/**
 * Whether no further attempt can start if the current one ends at `at` with exit code 1: the Job
 * has ended, fails then, or reaches its deadline during the backoff.
 */
export function isLastAttempt(state: JobState<JobPolicy>, at: Instant): boolean {
  checkState(state);
  checkTime(at, "at");
  const { job } = state;
  const { retry } = decideRetry(job, { ...currentTask(state), exitCode: 1 }, at);
  if (retry === false || isTerminalJob(job.status)) return true;
  if (retry === "ignored") return false;
  const deadline = deadlineOf(job) ?? Infinity;
  return !planRetry(job.spec, { failures: job.attempts, jobId: job.id, now: at, deadline }).retry;
}

/** What follows a counted failure at `now`, looking ahead to the end of its backoff. */
export function planRetry(
  policy: RetryPolicy,
  failure: { failures: number; jobId: string; now: Instant; deadline: number },
): NextRetry {
  const { failures, jobId, now, deadline } = failure;
  if (now < deadline && isOverLimit(policy, failures)) {
    return { retry: false, reason: "backoffLimit" };
  }
  const delaySeconds = retryDelaySeconds(policy.backoff, { failures, jobId });
  const at = now + Math.round(delaySeconds * 1000);
  if (at >= deadline) return { retry: false, reason: "deadlineExceeded" };
  return { retry: true, at, delaySeconds };
}

const DEFAULT_MAX_SECONDS = 600;
/** The longest delay that a spec can state. */
const LONGEST_SECONDS = 1_000_000_000;

/**
 * How many seconds to wait before the next attempt, rounded to milliseconds. `failures` is the
 * number of counted failures so far, at least 1. The delay is never longer than `maxSeconds`, and
 * `jitter` can only shorten it. The jitter is computed from `jobId` and `failures`, not at random,
 * so the result is always the same. Throws a `RangeError` if `failures` is not an integer of at
 * least 1.
 *
 * `maxSeconds` defaults to 600 only if the first delay is shorter than that.
 */
export function retryDelaySeconds(
  backoff: Backoff | undefined,
  options: { failures: number; jobId: string },
): number {
  const { failures, jobId } = checkObject(options, "options");
  if (!Number.isSafeInteger(failures) || failures < 1) {
    throw argumentRangeError(`failures must be a whole number from 1, found ${failures}`);
  }
  if (backoff === undefined || backoff.kind === "None") return 0;
  checkNumber(backoff.delaySeconds, "backoff.delaySeconds");
  if (backoff.jitter) checkString(jobId, "jobId");
  // The factor must stay finite, because 0 seconds times infinity is not a number.
  const seconds =
    backoff.kind === "Constant"
      ? backoff.delaySeconds
      : Math.min(
          backoff.maxSeconds ??
            (backoff.delaySeconds < DEFAULT_MAX_SECONDS ? DEFAULT_MAX_SECONDS : LONGEST_SECONDS),
          backoff.delaySeconds *
            Math.min(Number.MAX_VALUE, (backoff.factor ?? 2) ** (failures - 1)),
        );
  const shortening = (backoff.jitter ?? 0) * fractionOf(`${jobId}/${failures}`);
  return Math.round(seconds * (1 - shortening) * 1000) / 1000;
}

function isOverLimit({ backoffLimit = 0 }: RetryPolicy, failures: number): boolean {
  return failures > backoffLimit;
}

/** All conditions of the rule must hold. A condition on exit codes never holds for 0. */
function matchesRule(rule: FailureRule, { exitCode = 1, failureReason }: Task): boolean {
  const { onExitCodes, onReasons } = rule;
  if (onReasons !== undefined && !onReasons.some((named) => named === failureReason)) return false;
  if (onExitCodes === undefined) return true;
  if (exitCode === 0) return false;
  return "in" in onExitCodes
    ? onExitCodes.in.includes(exitCode)
    : !onExitCodes.notIn.includes(exitCode);
}

/**
 * A number from 0 up to but not including 1, which looks random but depends only on `seed`. It
 * is the FNV-1a hash of the UTF-16 units, mixed by the last step of MurmurHash3.
 */
function fractionOf(seed: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < seed.length; i += 1) {
    hash = Math.imul(hash ^ seed.charCodeAt(i), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return ((hash ^ (hash >>> 16)) >>> 0) / 0x1_0000_0000;
}
