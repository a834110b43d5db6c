import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { nextRetry, parseRetryAfter } from "../src/index.ts";

const now = Date.parse("2026-10-06T12:00:00Z");

describe("parseRetryAfter", () => {
  it.each([
    ["60", 60_000],
    [" 60 ", 60_000],
    [["60"], 60_000],
    ["0", 0],
    ["2.007", 2007],
    ["9".repeat(400), 1e12],
    ["Tue, 06 Oct 2026 12:02:00 GMT", 120_000],
    ["Tue, 6 Oct 2026 14:02:00 +0200", 120_000],
    ["Fri, 06 Oct 2026 12:02:00 GMT", 120_000],
    ["Tuesday, 06-Oct-26 12:02:00 GMT", 120_000],
    ["Tue Oct  6 12:02:00 2026", 120_000],
    ["Tue, 06 Oct 2026 11:00:00 GMT", 0],
    ["Sunday, 06-Nov-94 08:49:37 GMT", 0],
  ])("%j is %i ms", (header, delayMs) => {
    expect(parseRetryAfter(header, now)).toBe(delayMs);
  });

  it.each([
    [null],
    [undefined],
    [""],
    [" "],
    [[]],
    ["soon"],
    ["-30"],
    ["1e3"],
    ["0x10"],
    ["30 s"],
    ["30, 60"],
    ["2026-10-06"],
    ["Tue, 31 Nov 2026 12:02:00 GMT"],
    ["Tue, 06 Oct 2026 25:02:00 GMT"],
    ["Tue, 06 Oct 2026 12:02:00"],
  ])("%j asks for no delay", (header) => {
    expect(parseRetryAfter(header, now)).toBeUndefined();
  });

  it("reads every date that toUTCString writes", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: -1e9, max: 1e9 }), (seconds) => {
        const header = new Date(now + seconds * 1000).toUTCString();
        expect(parseRetryAfter(header, now)).toBe(Math.max(0, seconds * 1000));
      }),
    );
  });

  it("refuses all headers in place of the value, and a value that is not a time", () => {
    const headers = new Headers({ "retry-after": "30" });
    expect(() => parseRetryAfter(headers as never, now)).toThrow(/the value of Retry-After/);
    expect(() => parseRetryAfter("30", "now" as never)).toThrow(/now must be/);
    expect(() => parseRetryAfter("30", undefined as never)).toThrow(/now must be/);
  });

  it.each([
    [null, 310],
    ["soon", 310],
    ["7", 35],
  ])("with the header %j, five retries span %i s", (header, seconds) => {
    const policy = { backoffLimit: 5, backoff: { kind: "Exponential", delaySeconds: 10 } } as const;
    let at = now;
    for (let failures = 1; failures <= 5; failures += 1) {
      const retryAfterMs = parseRetryAfter(header, at);
      const next = nextRetry(policy, { failures, now: at, retryAfterMs });
      if (next.retry) at = next.at;
    }
    expect((at - now) / 1000).toBe(seconds);
  });
});
