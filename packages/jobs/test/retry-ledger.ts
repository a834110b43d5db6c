// The rules J4, J6 and J7 as two budgets that failures use up, with no code of the implementation.
import * as fc from "fast-check";
import type { Backoff, FailureReason, FailureRule, JobPolicy, JobReason } from "../src/index.ts";

import { MAX_SECONDS } from "../src/model/spec.ts";

type Policy = Omit<JobPolicy, "name">;

/** The fields of a `failed` report that decide what follows it. */
export interface Failure {
  readonly exitCode?: number;
  readonly reason?: FailureReason;
  readonly isWorkerError?: boolean;
  readonly isPermanent?: boolean;
  readonly retryAfterMs?: number;
}

/** A failure, when it happens, and the Job after it. `reason` is set if the Job has failed. */
interface Entry {
  readonly failure: Failure;
  readonly elapsedMs: number;
  readonly attempts: number;
  readonly ignoredFailures: number;
  readonly reason: JobReason | undefined;
  readonly delayMs: number | undefined;
}

const optional = { requiredKeys: [] as never[], noNullPrototype: true };
const plain = { noNullPrototype: true };

// Rules and failures draw from the same few codes and reasons, so that rules often match.
const reasons = fc.constantFrom("nodeLost", "outOfMemory");
const codes = fc.subarray([0, 1, 2], { minLength: 1 });
const action = fc.constantFrom("Ignore", "Ignore", "Count", "Fail");
const onExitCodes = fc.oneof(fc.record({ in: codes }, plain), fc.record({ notIn: codes }, plain));
const onReasons = fc.uniqueArray(reasons, { minLength: 1, maxLength: 2 });
const rules: fc.Arbitrary<FailureRule> = fc.oneof(
  // `isLastAttempt` assumes exit code 1, which the other rules seldom ignore.
  fc.constant<FailureRule>({ action: "Ignore", onExitCodes: { in: [1] } }),
  fc.record({ action, onExitCodes }, plain),
  fc.record({ action, onReasons }, plain),
  fc.record({ action, onExitCodes, onReasons }, plain),
);

/** Delays and deadlines are a few whole seconds, so that a retry often falls on the deadline. */
export const retryPolicies: fc.Arbitrary<Policy> = fc.record(
  {
    backoffLimit: fc.nat(5),
    backoff: fc.oneof(
      fc.constant<Backoff>({ kind: "None" }),
      fc.record({ kind: fc.constant("Constant" as const), delaySeconds: fc.nat(2) }, plain),
      fc.record(
        {
          kind: fc.constant("List" as const),
          delaysSeconds: fc.array(fc.nat(3), { minLength: 1, maxLength: 3 }),
        },
        plain,
      ),
      fc.record(
        {
          kind: fc.constant("Exponential" as const),
          delaySeconds: fc.constantFrom(0, 1, 400),
          factor: fc.constantFrom(undefined, 1, 3),
          maxSeconds: fc.constantFrom(undefined, 700),
        },
        plain,
      ),
    ),
    activeDeadlineSeconds: fc.oneof(fc.constant(undefined), fc.integer({ min: 1, max: 12 })),
    failurePolicy: fc.record(
      { rules: fc.array(rules, { maxLength: 3 }), maxIgnored: fc.constantFrom(undefined, 0, 1, 3) },
      plain,
    ),
  },
  optional,
);

/** More failures than any of these policies survives. */
export const failureRuns: fc.Arbitrary<readonly Failure[]> = fc
  .array(
    fc.record(
      {
        exitCode: fc.nat(2),
        reason: reasons,
        isWorkerError: fc.constantFrom(false, false, true),
        isPermanent: fc.nat(15).map((value) => value === 7),
        retryAfterMs: fc.constantFrom(undefined, undefined, 0, 1000),
      },
      optional,
    ) as fc.Arbitrary<Failure>,
    { minLength: 1, maxLength: 4 },
  )
  .map((pattern) => Array.from({ length: 20 }, (_, i) => pattern[i % pattern.length] as Failure));

/** One entry for each failure until the Job fails. Each attempt takes a second. */
export function retriesOf(policy: Policy, failures: readonly Failure[]): readonly Entry[] {
  const waits = (policy.backoff?.kind ?? "None") !== "None";
  const { backoffLimit = waits ? 3 : 0, activeDeadlineSeconds = Infinity, failurePolicy } = policy;
  const budget = { counted: backoffLimit, ignored: failurePolicy?.maxIgnored ?? 10 };
  const used = { counted: 0, ignored: 0 };
  const entries: Entry[] = [];
  let elapsedMs = 1000;
  for (const failure of failures) {
    const rule = failurePolicy?.rules.find((one) => applies(one, failure));
    const isExcused = failure.isWorkerError || rule?.action === "Ignore";
    const kind = isExcused && used.ignored < budget.ignored ? "ignored" : "counted";
    let reason: JobReason | undefined;
    let delayMs: number | undefined;
    if (failure.isPermanent) reason = "failurePolicy";
    else if (elapsedMs >= activeDeadlineSeconds * 1000) reason = "deadlineExceeded";
    else if (kind === "counted" && rule?.action === "Fail") reason = "failurePolicy";
    else if (used[kind] === budget[kind]) reason = "backoffLimit";
    else {
      used[kind] += 1;
      const backoffMs = kind === "counted" ? delayMsOf(policy.backoff, used.counted) : 0;
      delayMs = failure.retryAfterMs ?? (backoffMs || undefined);
    }
    const counts = { attempts: used.counted + 1, ignoredFailures: used.ignored };
    entries.push({ failure, elapsedMs, ...counts, reason, delayMs });
    if (reason !== undefined) break;
    elapsedMs += (delayMs ?? 0) + 1000;
  }
  return entries;
}

/** The delay after so many counted failures, without jitter. */
export function delayMsOf(backoff: Backoff | undefined, failures: number): number {
  if (backoff === undefined || backoff.kind === "None") return 0;
  if (backoff.kind === "Constant") return backoff.delaySeconds * 1000;
  if (backoff.kind === "List")
    return Number(backoff.delaysSeconds.slice(0, failures).at(-1)) * 1000;
  const { delaySeconds, factor = 2, maxSeconds = delaySeconds < 600 ? 600 : MAX_SECONDS } = backoff;
  let seconds = delaySeconds;
  for (let nth = 1; nth < failures; nth += 1) seconds *= factor;
  return Math.min(seconds, maxSeconds) * 1000;
}

function applies({ onExitCodes, onReasons }: FailureRule, failure: Failure): boolean {
  const { exitCode = 1, reason } = failure;
  const isNamed = onReasons === undefined || onReasons.some((one) => one === reason);
  if (onExitCodes === undefined) return isNamed;
  const isListed =
    "in" in onExitCodes ? onExitCodes.in.includes(exitCode) : !onExitCodes.notIn.includes(exitCode);
  return isNamed && isListed && exitCode !== 0;
}
