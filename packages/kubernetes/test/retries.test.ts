import { describe, expect, it } from "vitest";
import { at, errorsOf, job, only, reported, said } from "./manifests.ts";

const constant = (delaySeconds: number) => ({ kind: "Constant", delaySeconds });

describe("the delays of retries", () => {
  it.each([
    [{ backoffLimit: 1, backoff: constant(11) }, 2],
    [{ backoff: constant(600) }, 10],
    [{ backoff: { kind: "List", delaysSeconds: [5, 300, 1800] } }, 11],
    [{ backoffLimit: 2, backoff: { ...constant(35), jitter: 1 } }, 3],
    [{ backoffLimit: 7, backoff: { kind: "Exponential", delaySeconds: 10 } }, 8],
  ])("of %j are refused, with %s retries as the way to wait as long", (fields, backoffLimit) => {
    expect(errorsOf(job(fields))).toEqual(["error kubernetes.delay /backoff"]);
    expect(said(job(fields))).toContain(`remove backoff, and write backoffLimit: ${backoffLimit} `);
    expect(only(job(fields), { accept: ["kubernetes.delay"] })).toBeDefined();
  });

  it("are never replaced by more retries than a manifest allows", () => {
    const manifest = job({ backoffLimit: 10_000, backoff: constant(3600) });
    expect(said(manifest)).toContain(
      "remove backoff, and write backoffLimit: 10000 for the longest",
    );
  });

  it.each([
    { backoffLimit: 2 },
    { backoffLimit: 2, backoff: { kind: "List", delaysSeconds: [5, 20, 1800] } },
    { backoffLimit: 1, backoff: constant(10) },
    { backoffLimit: 3, backoff: constant(20) },
    { backoffLimit: 50, backoff: { kind: "Exponential", delaySeconds: 10, maxSeconds: 360 } },
  ])("of %j are a note, since Kubernetes waits at least as long", (fields) => {
    expect(errorsOf(job(fields))).toEqual([]);
    expect(reported(job(fields)).join()).toContain("kubernetes.delay");
  });

  it("do not matter without a retry", () => {
    expect(reported(job({ backoffLimit: 0, backoff: constant(600) }))).toEqual([]);
  });
});

describe("an Ignore rule on exit codes", () => {
  const rules = [{ action: "Ignore", onExitCodes: { in: [75] } }];

  it("is refused without a deadline, since it could retry for ever", () => {
    const manifest = job({ failurePolicy: { rules }, attemptDeadlineSeconds: 60 });
    expect(errorsOf(manifest)).toEqual(["error kubernetes.failure-policy /failurePolicy/rules/0"]);
    expect(said(manifest)).toContain("set activeDeadlineSeconds");
    expect(only(manifest, { accept: ["kubernetes.failure-policy"] })).toBeDefined();
  });

  it("is a note with a deadline", () => {
    const manifest = job({ failurePolicy: { rules }, activeDeadlineSeconds: 60 });
    expect(errorsOf(manifest)).toEqual([]);
    expect(reported(manifest)).toContain("kubernetes.failure-policy /failurePolicy/maxIgnored");
  });

  it("counts the failure if maxIgnored is 0", () => {
    const manifest = job({ failurePolicy: { rules, maxIgnored: 0 } });
    expect(at(only(manifest), "spec", "podFailurePolicy", "rules", 0, "action")).toBe("Count");
    expect(reported(manifest)).toEqual([]);
  });
});
