import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  assignableAt,
  createJob,
  currentTask,
  type FailureRule,
  nextRetry,
  transitionJob,
} from "../src/index.ts";
import { retryPolicies } from "./retry-ledger.ts";

const first = { failures: 1, now: 0 };
const policyOf = (...rules: FailureRule[]) => ({ backoffLimit: 5, failurePolicy: { rules } });
const failsAt64 = policyOf({ action: "Fail", onExitCodes: { in: [64] } });

it("nextRetry decides each failure as a Job with that policy does (J4, J7)", async () => {
  const endings = fc.record({
    exitCode: fc.constantFrom(0, 1, 2, 3, null),
    reason: fc.constantFrom(undefined, undefined, "nodeLost", "outOfMemory"),
  });
  const histories = fc.array(endings, { minLength: 8, maxLength: 8 });
  const law = fc.property(retryPolicies, histories, fc.boolean(), (given, history, isRepeated) => {
    const policy = { ...given, name: "mail", activeDeadlineSeconds: undefined };
    let { state } = createJob(policy, { jobId: "j", now: 0 });
    for (const [i, next] of history.entries()) {
      const now = assignableAt(state);
      if (now === undefined) return;
      const ending = isRepeated ? (history[0] ?? next) : next;
      const report = { type: "taskReported", status: "failed", at: now, ...ending } as const;
      const event = {
        ...report,
        taskId: currentTask(state).id,
        exitCode: ending.exitCode as never,
      };
      state = transitionJob(state, event).state ?? state;
      const at = assignableAt(state);
      const earlierFailures = isRepeated ? undefined : history.slice(0, i);
      expect(nextRetry(policy, { failures: i + 1, now, ...ending, earlierFailures })).toEqual(
        at === undefined
          ? { retry: false, reason: state.job.reason }
          : { retry: true, at, delaySeconds: (at - now) / 1000 },
      );
    }
  });
  await fc.assert(law, { numRuns: 300 });
});

it("a rule fails the work at its exit code, and at no other", () => {
  const after = (exitCode: number) => nextRetry(failsAt64, { ...first, exitCode });
  expect(after(64)).toEqual({ retry: false, reason: "failurePolicy" });
  expect(after(1)).toEqual({ retry: true, at: 0, delaySeconds: 0 });
});

it.each([
  [failsAt64, {}],
  [failsAt64, { exitCode: "64" }],
  [failsAt64, { exitCode: 1, failures: 2, earlierFailures: [{}] }],
  [policyOf({ action: "Ignore", onExitCodes: { notIn: [2] } }), {}],
])("%j is refused with %j, because the answer depends on the code", (policy, options) => {
  expect(() => nextRetry(policy, { ...first, ...(options as object) })).toThrow(
    "exitCode must be a number, because failurePolicy has rules for exit codes",
  );
});

it.each([
  [policyOf({ action: "Ignore", onReasons: ["nodeLost"] }), {}, true],
  [policyOf({ action: "Fail", onReasons: ["outOfMemory"], onExitCodes: { in: [137] } }), {}, true],
  [policyOf({ action: "Count", onExitCodes: { in: [64] } }), {}, true],
  [policyOf({ action: "Fail", onExitCodes: { notIn: [0] } }), {}, false],
  [failsAt64, { isPermanent: true }, false],
  [{ backoffLimit: 5 }, { exitCode: "ETIMEDOUT", reason: "no answer", exit_code: 3 }, true],
])("%j needs no exit code with %j", (policy, options, retry) => {
  expect(nextRetry(policy, { ...first, ...(options as object) }).retry).toBe(retry);
});

it("a misnamed delay is refused beside an exit code too", () => {
  const options = { failures: 1, now: 0, exitCode: 1, retryDelayMs: 5 };
  expect(() => nextRetry({ backoffLimit: 1 }, options)).toThrow("retryAfterMs");
});
