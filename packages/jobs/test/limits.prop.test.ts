import { strictEqual } from "node:assert";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { createJob, isJobSpecError, type JobPolicy, type JobState } from "../src/index.ts";
import { jobPolicies } from "../src/testing.ts";
import { after, at, atlas, failed, stopped } from "./atlas.ts";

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
  it("is kept as it is from 0 to 10 000", () => {
    const inside = (spec: JobPolicy, count: number) => {
      expect(keptOrRefused(put(spec, count))).toEqual({ backoffLimit: 0, ...put(spec, count) });
    };
    for (const edge of [0, 10_000]) inside({ name: "a" }, edge);
    fc.assert(fc.property(jobPolicies(), fc.nat(10_000), inside));
  });

  it.each([
    ["below 0", -1, fc.integer({ max: -1 }), "limit.range"],
    ["above 10 000", 10_001, fc.integer({ min: 10_001 }), "limit.range"],
    ["a fraction", 0.5, fc.nat(9999).map((whole) => whole + 0.5), "shape.type"],
  ])("%s is refused, and pointed at", (_, edge, counts, code) => {
    const outside = (spec: JobPolicy, count: number) => {
      expect(keptOrRefused(put(spec, count))).toEqual([`${code} ${pointer}`]);
    };
    outside({ name: "a" }, edge);
    fc.assert(fc.property(jobPolicies(), counts, outside));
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
  it("whose every attempt fails has exactly one attempt more than its limit", () => {
    const law = (backoffLimit: number) => {
      const endings = Array.from({ length: backoffLimit + 1 }, (): Ending => "fails");
      const { job, tasks } = afterEndings(endings, { backoffLimit });
      expect(job).toMatchObject({ status: "failed", reason: "backoffLimit" });
      expect([job.attempts, tasks.length]).toEqual([backoffLimit + 1, backoffLimit + 1]);
    };
    for (const edge of [0, 1]) law(edge);
    fc.assert(fc.property(fc.nat(200), law));
  });

  it("is over with the attempt after its last retry, and ignores no more than it may", () => {
    fc.assert(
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

  it("ends with its first success, at whichever attempt", () => {
    fc.assert(
      fc.property(survived, ({ limits, some }) => {
        const { job, tasks } = afterEndings([...some, "succeeds"], limits);
        const counted = some.filter((ending) => ending === "fails").length;
        expect(job).toMatchObject({ status: "succeeded", attempts: counted + 1 });
        expect(tasks).toHaveLength(some.length + 1);
      }),
    );
  });
});
