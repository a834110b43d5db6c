import fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  assignableAt,
  createJob,
  currentTask,
  type JobPolicy,
  type JobState,
  type NextRetry,
  nextRetry,
  transitionJob,
} from "../src/index.ts";
import { backoffs } from "../src/testing.ts";

const tenSeconds = { kind: "Constant", delaySeconds: 10 } as const;
const limited = { backoffLimit: 1, backoff: tenSeconds, activeDeadlineSeconds: 60 };

describe("nextRetry", () => {
  it.each([
    [{}, 1, 0, { retry: false, reason: "backoffLimit" }],
    [{ backoffLimit: 1 }, 1, 5, { retry: true, at: 5, delaySeconds: 0 }],
    [limited, 1, 49_999, { retry: true, at: 59_999, delaySeconds: 10 }],
    [limited, 1, 50_000, { retry: false, reason: "deadlineExceeded" }],
    [limited, 2, 59_999, { retry: false, reason: "backoffLimit" }],
    [limited, 2, 60_000, { retry: false, reason: "deadlineExceeded" }],
  ])("under %j, failure %d at %d gives %j (J4, J6)", (policy, failures, now, expected) => {
    expect(nextRetry(policy, { failures, now, createdAt: 0 })).toEqual(expected);
  });

  it("agrees with the state machine after every failure (J4, J6)", () => {
    const policies = fc.record(
      {
        backoffLimit: fc.nat(6),
        backoff: backoffs(),
        activeDeadlineSeconds: fc.integer({ min: 1, max: 2000 }),
      },
      { requiredKeys: [], noNullPrototype: true },
    );
    const seeds = fc.string({ minLength: 1 });
    fc.assert(
      fc.property(policies, seeds, fc.nat(), fc.nat(300_000), (policy, seed, createdAt, runMs) => {
        const context = { jobId: seed, namespace: "default", now: createdAt };
        let { state } = createJob<JobPolicy>({ name: "job", ...policy }, context);
        for (let failures = 1; state.job.status === "pending"; failures += 1) {
          const now = (assignableAt(state) as number) + runMs;
          state = failAndWait(state, now);
          expect(nextRetry(policy, { failures, now, createdAt, seed })).toEqual(
            retryOf(state, now),
          );
        }
      }),
      { numRuns: 500 },
    );
  });

  const first = { failures: 1, now: 0 };
  it.each([
    [undefined, first, "invalid policy"],
    [{ retries: 3 }, first, "backoffLimit"],
    [{ backoffLimit: "3" }, first, "/backoffLimit"],
    [{ backoff: { kind: "Constant" } }, first, "/backoff/delaySeconds"],
    [{ failurePolicy: { rules: [] } }, first, "/failurePolicy"],
    [{}, undefined, "invalid options"],
    [{}, 1, "invalid options"],
    [{}, { now: 0 }, "/failures"],
    [{}, { ...first, failures: 0 }, "/failures"],
    [{}, { ...first, failures: "1" }, "/failures"],
    [{}, { failures: 1 }, "/now"],
    [{}, { ...first, now: new Date(0) }, "/now"],
    [{}, { ...first, now: Number.NaN }, "/now"],
    [{}, { ...first, createdAt: "2026-10-13" }, "/createdAt"],
    [{}, { ...first, seed: 0.5 }, "/seed"],
    [{}, { ...first, attempt: 1 }, "/attempt"],
    [limited, first, "createdAt is required"],
    [{ backoff: { ...tenSeconds, jitter: 0.5 } }, first, "seed is required"],
  ])("refuses %j with %j: %s", (policy, options, message) => {
    const call = (): NextRetry => nextRetry(policy as never, options as never);
    expect(call).toThrow(message);
    expect(call).toThrow(expect.objectContaining({ code: "invalidArgument" }));
  });
});

/** The state once the current attempt has failed and its backoff is over. */
function failAndWait(state: JobState<JobPolicy>, at: number): JobState<JobPolicy> {
  const taskId = currentTask(state).id;
  const report = { type: "taskReported", taskId, status: "failed", at } as const;
  const failed = transitionJob(state, report).state as JobState<JobPolicy>;
  const wake = { type: "timeReached", at: currentTask(failed).notBefore ?? at } as const;
  return transitionJob(failed, wake).state as JobState<JobPolicy>;
}

function retryOf(state: JobState<JobPolicy>, now: number): object {
  const at = assignableAt(state);
  if (at === undefined) return { retry: false, reason: state.job.reason };
  return { retry: true, at, delaySeconds: (at - now) / 1000 };
}
