import { describe, expect, it } from "vitest";
import { type NextRetry, nextRetry } from "../src/index.ts";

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

  const first = { failures: 1, now: 0 };

  it("takes a whole spec, a template, and options with other fields", () => {
    const spec = { ...limited, name: "mail", handler: "send", attemptDeadlineSeconds: 30 };
    const row = { ...first, createdAt: 0, id: 7, failure: "timeout" };
    expect(nextRetry(spec, row)).toEqual({ retry: true, at: 10_000, delaySeconds: 10 });
    const template = { work: "mail", delaySeconds: 5, backoffLimit: 0 };
    expect(nextRetry(template, first)).toEqual({ retry: false, reason: "backoffLimit" });
    expect(nextRetry({ name: "mail", handler: "send" }, first).retry).toBe(false);
  });

  it.each([
    { delayMs: 1000 },
    { delay: 1000 },
    { delay: "5s", queue: "mail" },
    { delaySeconds: 5, queue: "mail" },
    { delays: [1, 5, 30] },
    { minTimeout: 1000, factor: 2 },
    { initialInterval: "1s", backoffCoefficient: 2 },
    { retry_after: 5 },
    { RETRY_WAIT: 5 },
    { backoffMs: 1000 },
    { waitSeconds: 5 },
    { sleep: 5 },
    { cooldown: 5 },
    { baseMs: 100 },
    { seconds: 5 },
    { delayMs: 1000, backoff: undefined },
  ])("refuses the misnamed delay in %j", (fields) => {
    const policy = { backoffLimit: 5, ...fields };
    expect(() => nextRetry(policy, first)).toThrow(`/${Object.keys(fields)[0]}`);
    expect(() => nextRetry(policy, first)).toThrow(TypeError);
  });

  it.each([
    { name: "mail", delayMs: 1000 },
    { work: "mail", delaySeconds: 5 },
    { image: "busybox", waitForBackground: true, disconnectToleranceSeconds: 60 },
    { priority: 5, url: "https://example.org", database: "main", items: 3 },
    { attemptDeadlineSeconds: 30, ttlSecondsAfterFailed: 60 },
    { delayMs: undefined },
    { baseUrl: "https://example.org", billingPeriod: 30, after: ["a"], timeoutMs: 5000 },
    { requestTimeoutMs: 5000, backoff: { kind: "None" } as const },
  ])("leaves the fields of %j to the caller", (fields) => {
    const policy = { backoffLimit: 5, ...fields };
    expect(nextRetry(policy, first)).toEqual({ retry: true, at: 0, delaySeconds: 0 });
  });

  it.each([
    { batchDelayMs: 900, url: "https://hooks.example/a" },
    { delaySeconds: 5, queue: "mail" },
    { maxDelay: 60 },
    { priceMultiplier: 3 },
    { retryAfterHeader: "Retry-After" },
  ])("beside a backoff, leaves the fields of %j to the caller", (fields) => {
    const policy = { backoffLimit: 5, backoff: tenSeconds, ...fields };
    expect(nextRetry(policy, first)).toEqual({ retry: true, at: 10_000, delaySeconds: 10 });
  });

  it("does not compile with a misspelled field in a literal", () => {
    // @ts-expect-error: the field is backoffLimit
    expect(() => nextRetry({ backofLimit: 5, backoff: tenSeconds }, first)).toThrow("backoffLimit");
  });

  it("does not retry a permanent failure, and reads null as no delay", () => {
    const policy = { backoffLimit: 1, backoff: tenSeconds };
    const permanent = nextRetry(policy, { ...first, isPermanent: true });
    expect(permanent).toEqual({ retry: false, reason: "failurePolicy" });
    expect(nextRetry(policy, { ...first, retryAfterMs: null })).toHaveProperty("at", 10_000);
  });

  it("takes an unlimited count and a deadline with a fraction", () => {
    const policy = { backoffLimit: Infinity, activeDeadlineSeconds: 2.5 };
    const retriesAt = (now: number) =>
      nextRetry(policy, { failures: 1e6, now, createdAt: 0 }).retry;
    expect([2499, 2500].map(retriesAt)).toEqual([true, false]);
  });

  it("retryAfterMs replaces the backoff, but not the limit or the deadline", () => {
    const after = (retryAfterMs: number, failures = 1): NextRetry =>
      nextRetry(limited, { failures, now: 0, createdAt: 0, retryAfterMs });
    expect(after(1500)).toEqual({ retry: true, at: 1500, delaySeconds: 1.5 });
    expect(after(1500, 2)).toEqual({ retry: false, reason: "backoffLimit" });
    expect(after(60_000)).toEqual({ retry: false, reason: "deadlineExceeded" });
  });

  it.each([
    [undefined, first, "invalid policy"],
    [{ retries: 3 }, first, "backoffLimit"],
    [{ backoffLimit: "3" }, first, "/backoffLimit"],
    [{ backoff: { kind: "Constant" } }, first, "/backoff/delaySeconds"],
    [{ failurePolicy: {} }, first, "/failurePolicy/rules"],
    [{}, undefined, "invalid options"],
    [{}, 1, "invalid options"],
    [{}, { now: 0 }, "/failures"],
    [{}, { ...first, failures: 0 }, "/failures"],
    [{}, { ...first, failures: "1" }, "/failures"],
    [{}, { failures: 1 }, "/now"],
    [{}, { ...first, now: new Date(Number.NaN) }, "/now"],
    [{}, { ...first, now: Number.NaN }, "/now"],
    [{}, { ...first, createdAt: "2026-10-13" }, "/createdAt"],
    [{}, { ...first, seed: Number.NaN }, "seed must be"],
    [{}, { ...first, retryAfter: 1 }, "write retryAfterMs"],
    [{}, { ...first, retryAfterSeconds: 1 }, "write retryAfterMs"],
    [{}, { ...first, delayMs: 1 }, "write retryAfterMs"],
    [{}, { ...first, retryDelay: 1 }, "write retryAfterMs"],
    [{ backoffLimit: 3, delayMs: 1000 }, first, 'write backoff: { kind: "Constant", delaySeconds'],
    [{ backoffLimit: 3, kind: "Exponential", delaySeconds: 9 }, first, "move it into backoff"],
    [{ backoff: tenSeconds, jitter: 0.5 }, first, "/jitter"],
    [{ backoffLimit: 3, retryAfterMs: 5 }, first, "move it into the options"],
    [limited, first, "createdAt is required"],
    [{ backoff: { ...tenSeconds, jitter: 0.5 } }, first, "seed is required"],
  ])("refuses %j with %j: %s", (policy, options, message) => {
    const call = (): NextRetry => nextRetry(policy as never, options as never);
    expect(call).toThrow(message);
    expect(call).toThrow(expect.objectContaining({ code: "invalidArgument" }));
  });
});
