import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { parseRetryAfter, RateLimitError, RetryAfterError } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";

const now = Date.parse("2027-03-05T12:00Z");

/** Runs a page's recipe for a status in a handler, and returns how long its Job then waits. */
async function secondsWaited(page: string, status: number, value: string | undefined) {
  const text = readFileSync(new URL(`../../../../docs/library/${page}`, import.meta.url), "utf8");
  const branch = new RegExp(`^( +)if \\([\\w.]*status === ${status}\\) \\{\\n.*?^\\1\\}`, "ms");
  const headers = new Headers(value === undefined ? {} : { "retry-after": value });
  const scope = {
    response: new Response(null, { status, headers }),
    status,
    headers,
    Date: { now: () => now },
    parseRetryAfter,
    RateLimitError,
    RetryAfterError,
  };
  const recipe = new Function(...Object.keys(scope), String(branch.exec(text)?.[0]));
  const mail = async () => recipe(...Object.values(scope));
  const scheduler = createTestScheduler({ now, work: { mail } });
  const backoff = { kind: "Constant", delaySeconds: 10 } as const;
  await scheduler.enqueue({ work: "mail", id: "first", backoffLimit: 1, backoff });
  await scheduler.runDue();
  return (Number((await scheduler.whyJob("first"))?.until) - now) / 1000;
}

describe.each([
  ["flow-control.md", 429, 60],
  ["tutorial.md", 429, 60],
  ["retries.md", 503, 10],
])("the recipe in %s for a %i", (page, status, fallback) => {
  it.each([
    ["30", 30],
    ["Fri, 05 Mar 2027 12:05:00 GMT", 300],
    [undefined, fallback],
    ["soon", fallback],
  ])("with Retry-After %s, waits %i s", async (value, seconds) => {
    expect(await secondsWaited(page, status, value)).toBe(seconds);
  });
});
