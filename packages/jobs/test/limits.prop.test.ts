import { deepStrictEqual, ok, strictEqual, throws } from "node:assert";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  createJob,
  currentTask,
  isJobSpecError,
  isLastAttempt,
  type JobPolicy,
  type JobState,
  nextRetry,
} from "../src/index.ts";
import { retryDelaySeconds } from "../src/internal.ts";
import { backoffs, jobPolicies } from "../src/testing.ts";
import { after, at, atlas, failed, step, stopped } from "./atlas.ts";
import { delayMsOf, type Failure, failureRuns, retriesOf, retryPolicies } from "./retry-ledger.ts";

/** The spec as the Job keeps it, or what is wrong with it and where. */
function keptOrRefused(spec: JobPolicy): unknown {
  try {
    return createJob(spec, { jobId: "j1", namespace: "default", now: at("09:00") }).state.job.spec;
  } catch (error) {
    if (!isJobSpecError(error)) throw error;
    return error.diagnostics.map(({ code, pointer }) => `${code} ${pointer}`);
  }
}

const withLimit = (spec: JobPolicy, backoffLimit: number) => ({ ...spec, backoffLimit });
const withIgnored = ({ failurePolicy, ...spec }: JobPolicy, maxIgnored: number) => ({
  ...spec,
  failurePolicy: { rules: [], ...failurePolicy, maxIgnored },
});

describe.each([
  { pointer: "/backoffLimit", put: withLimit },
  { pointer: "/failurePolicy/maxIgnored", put: withIgnored },
])("$pointer (J1)", ({ pointer, put }) => {
  it("is kept as it is from 0 to 10 000", async () => {
    const inside = (spec: JobPolicy, count: number) => {
      expect(keptOrRefused(put(spec, count))).toEqual({
        backoffLimit: expect.any(Number),
        ...put(spec, count),
      });
    };
    for (const edge of [0, 10_000]) inside({ name: "a" }, edge);
    await fc.assert(fc.property(jobPolicies(), fc.nat(10_000), inside));
  });

  it.each([
    ["below 0", -1, fc.integer({ max: -1 }), "limit.range"],
    ["above 10 000", 10_001, fc.integer({ min: 10_001 }), "limit.range"],
    ["a fraction", 0.5, fc.nat(9999).map((whole) => whole + 0.5), "shape.type"],
  ])("%s is refused, and pointed at", async (_, edge, counts, code) => {
    const outside = (spec: JobPolicy, count: number) => {
      expect(keptOrRefused(put(spec, count))).toEqual([`${code} ${pointer}`]);
    };
    outside({ name: "a" }, edge);
    await fc.assert(fc.property(jobPolicies(), counts, outside));
  });
});

type Ending = "fails" | "is lost" | "succeeds";

/**
 * A Job after attempts that ended like this, each of which it asked for. It ignores lost ones, as
 * many as `maxIgnored` says.
 */
function afterEndings(
  endings: readonly Ending[],
  { backoffLimit, maxIgnored = 0 }: { backoffLimit: number; maxIgnored?: number },
): JobState {
  const rules = [{ action: "Ignore", onReasons: ["nodeLost"] }] as const;
  const created = atlas({ backoffLimit, failurePolicy: { rules, maxIgnored } });
  return endings.reduce((state, ending) => {
    strictEqual(state.job.status, "pending");
    const taskId = `t${state.tasks.length}`;
    if (ending === "succeeds") return after(state, stopped("09:05", 0, taskId));
    const reason = ending === "is lost" ? "nodeLost" : "engineError";
    return after(state, failed("09:05", { taskId, reason }));
  }, created);
}

/** Failures that a Job survives: as many as it retries, and those that it ignores, in any order. */
const survived = fc
  .record({ backoffLimit: fc.nat(20), maxIgnored: fc.nat(10) })
  .chain(({ backoffLimit, maxIgnored }) => {
    const counted = Array.from({ length: backoffLimit }, (): Ending => "fails");
    const ignored = Array.from({ length: maxIgnored }, (): Ending => "is lost");
    const all = [...counted, ...ignored];
    return fc.record({
      limits: fc.constant({ backoffLimit, maxIgnored }),
      all: fc.shuffledSubarray(all, { minLength: all.length }),
      some: fc.shuffledSubarray(all),
    });
  });

describe("a Job with a limit (J4, J7)", () => {
  it("whose every attempt fails has exactly one attempt more than its limit", async () => {
    const law = (backoffLimit: number) => {
      const endings = Array.from({ length: backoffLimit + 1 }, (): Ending => "fails");
      const { job, tasks } = afterEndings(endings, { backoffLimit });
      expect(job).toMatchObject({ status: "failed", reason: "backoffLimit" });
      expect([job.attempts, tasks.length]).toEqual([backoffLimit + 1, backoffLimit + 1]);
    };
    for (const edge of [0, 1]) law(edge);
    await fc.assert(fc.property(fc.nat(200), law));
  });

  it("is over with the attempt after its last retry, and ignores no more than it may", async () => {
    await fc.assert(
      fc.property(survived, ({ limits, all }) => {
        for (const last of ["fails", "is lost", "succeeds"] as const) {
          const { job, tasks } = afterEndings([...all, last], limits);
          expect(job.status).toBe(last === "succeeds" ? "succeeded" : "failed");
          expect(job.attempts).toBe(limits.backoffLimit + 1);
          expect(job.ignoredFailures).toBe(limits.maxIgnored);
          expect(tasks).toHaveLength(all.length + 1);
        }
      }),
    );
  });

  it("ends with its first success, at whichever attempt", async () => {
    await fc.assert(
      fc.property(survived, ({ limits, some }) => {
        const { job, tasks } = afterEndings([...some, "succeeds"], limits);
        const counted = some.filter((ending) => ending === "fails").length;
        expect(job).toMatchObject({ status: "succeeded", attempts: counted + 1 });
        expect(tasks).toHaveLength(some.length + 1);
      }),
    );
  });
});

const START = at("09:00");

function fail(state: JobState, failure: Failure, now: number) {
  const taskId = currentTask(state).id;
  return step(state, { type: "taskReported", taskId, at: now, status: "failed", ...failure });
}

describe("the retries of any policy (J4, J6, J7)", () => {
  it("without a limit, a backoff allows three retries, and a limit of 0 allows none", async () => {
    const attemptsOf = (policy: Omit<JobPolicy, "name">): number => {
      let state = atlas(policy);
      while (state.job.status === "pending") state = fail(state, {}, START).state as JobState;
      return state.job.attempts;
    };
    await fc.assert(
      fc.property(backoffs(), (backoff) => {
        const expected = backoff.kind === "None" ? 1 : 4;
        strictEqual(attemptsOf({ backoff }), expected);
        strictEqual(attemptsOf({ backoff, backoffLimit: undefined }), expected);
        strictEqual(attemptsOf({ backoff, backoffLimit: 0 }), 1);
      }),
    );
    strictEqual(attemptsOf({}), 1);
  });

  it("a lost worker is forgiven maxIgnored times, 10 by default, and then counts", async () => {
    const losses = fc.constantFrom<Failure>({ isWorkerError: true }, { reason: "nodeLost" });
    const rules = [{ action: "Ignore", onReasons: ["nodeLost"] }] as const;
    const limits = fc.option(fc.nat(12), { nil: undefined, freq: 2 });
    await fc.assert(
      fc.property(fc.nat(3), limits, losses, (backoffLimit, maxIgnored, loss) => {
        let state = atlas({ backoffLimit, failurePolicy: { rules, maxIgnored } });
        for (let left = (maxIgnored ?? 10) + backoffLimit + 1; left > 0; left -= 1) {
          strictEqual(state.job.status, "pending");
          state = fail(state, loss, START).state as JobState;
        }
        deepStrictEqual([state.job.status, state.job.reason], ["failed", "backoffLimit"]);
      }),
    );
  });

  it("each failure is counted, ignored or final as the ledger of retries says", async () => {
    const law = fc.property(retryPolicies, failureRuns, (policy, failures) => {
      let state = atlas(policy);
      for (const { failure, elapsedMs, ...expected } of retriesOf(policy, failures)) {
        const { state: next, effects } = fail(state, failure, START + elapsedMs);
        state = next as JobState;
        const { status, attempts, ignoredFailures, reason } = state.job;
        const { notBefore } = currentTask(state);
        const isRetried = expected.reason === undefined;
        const delayMs = isRetried && notBefore ? notBefore - START - elapsedMs : undefined;
        deepStrictEqual({ attempts, ignoredFailures, reason, delayMs }, expected);
        deepStrictEqual([status, effects.length], isRetried ? ["pending", 1] : ["failed", 0]);
        strictEqual(state.tasks.length, attempts + ignoredFailures);
      }
    });
    await fc.assert(law, { numRuns: 300 });
  });

  it("nextRetry and isLastAttempt agree with that ledger after each failure", async () => {
    const overrides = fc.record(
      {
        retryAfterMs: fc.constantFrom(0, 1000, 1500),
        isPermanent: fc.constantFrom(false, false, true),
      },
      { requiredKeys: [] },
    );
    const law = fc.property(
      retryPolicies,
      fc.oneof(fc.constant<Failure>({}), overrides),
      (policy, given) => {
        const deadlineMs = (policy.activeDeadlineSeconds ?? Infinity) * 1000;
        const createdAt = deadlineMs === Infinity ? undefined : START;
        let state = atlas(policy);
        for (const [index, entry] of retriesOf(policy, Array(20).fill(given)).entries()) {
          const { elapsedMs, delayMs = 0 } = entry;
          const now = START + elapsedMs;
          const isTooLate = elapsedMs + delayMs >= deadlineMs;
          const reason = entry.reason ?? (isTooLate ? "deadlineExceeded" : undefined);
          deepStrictEqual(
            nextRetry(policy, { failures: index + 1, now, createdAt, exitCode: 1, ...given }),
            reason
              ? { retry: false, reason }
              : { retry: true, at: now + delayMs, delaySeconds: delayMs / 1000 },
          );
          if (given.retryAfterMs === undefined && !given.isPermanent) {
            strictEqual(isLastAttempt(state, now), reason !== undefined);
          }
          state = fail(state, given, now).state as JobState;
        }
        ok(isLastAttempt(state, START));
        if (createdAt) throws(() => nextRetry(policy, { failures: 1, now: START }), /createdAt/);
      },
    );
    await fc.assert(law, { numRuns: 300 });
  });

  it("nextRetry allows exactly backoffLimit retries, however large that is", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 10_000 }), (backoffLimit) => {
        const retries = (failures: number) =>
          nextRetry({ backoffLimit }, { failures, now: 0 }).retry;
        deepStrictEqual([retries(backoffLimit), retries(backoffLimit + 1)], [true, false]);
      }),
    );
  });

  it("a growing delay stops at 600 s by default, unless it starts there or above", async () => {
    const firstDelays = fc.constantFrom(0, 1, 599, 600, 601);
    const counts = fc.oneof(fc.integer({ min: 1, max: 12 }), fc.constant(2000));
    await fc.assert(
      fc.property(firstDelays, counts, (delaySeconds, failures) => {
        const backoff = { kind: "Exponential", delaySeconds } as const;
        const seconds = retryDelaySeconds(backoff, { failures, jobId: "j" });
        strictEqual(seconds * 1000, delayMsOf(backoff, failures));
      }),
    );
  });

  it("jitter shortens a delay by at most its share, differently for each Job", async () => {
    await fc.assert(
      fc.property(backoffs(), fc.integer({ min: 1, max: 12 }), (backoff, failures) => {
        const jitter = backoff.kind === "None" ? 0 : (backoff.jitter ?? 0);
        const fullMs = delayMsOf(backoff, failures);
        const delays = Array.from({ length: 30 }, (_, id) =>
          Math.round(1000 * retryDelaySeconds(backoff, { failures, jobId: `j${id}` })),
        );
        ok(delays.every((ms) => ms <= fullMs + 1 && ms >= fullMs * (1 - jitter) - 1));
        ok(Math.max(...delays) - Math.min(...delays) >= (fullMs * jitter) / 2 - 1);
        const retry = (seed?: string) =>
          nextRetry({ backoff, backoffLimit: 12 }, { failures, now: 0, seed });
        if (jitter > 0) throws(() => retry(), /seed is required/);
        const delayMs = delays[0] as number;
        deepStrictEqual(retry("j0"), { retry: true, at: delayMs, delaySeconds: delayMs / 1000 });
      }),
    );
  });

  it("a count of failures that is not a whole number from 1 is refused", async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.constantFrom(0, 1.5), fc.integer({ max: 0 })), (failures) => {
        throws(() => retryDelaySeconds(undefined, { failures, jobId: "j" }), RangeError);
        throws(() => nextRetry({}, { failures, now: 0 }), TypeError);
      }),
    );
  });
});
