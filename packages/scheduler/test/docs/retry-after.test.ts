import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { parseRetryAfter, RateLimitError } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";

const now = Date.parse("2027-03-05T12:00Z");

describe.each(["flow-control.md", "tutorial.md"])("the recipe for a 429 in %s", (page) => {
  const text = readFileSync(new URL(`../../../../docs/library/${page}`, import.meta.url), "utf8");
  const [recipe] = /^( +)if \([\w.]*status === 429\) \{\n[\s\S]*?^\1\}/m.exec(text) ?? [];
  const names = ["response", "status", "headers", "Date", "parseRetryAfter", "RateLimitError"];
  const check = new Function(...names, String(recipe));

  it.each([
    ["30", 30],
    ["Fri, 05 Mar 2027 12:05:00 GMT", 300],
    [undefined, 60],
    ["soon", 60],
  ])("with Retry-After %s, pauses the queue for %i s", async (value, seconds) => {
    const headers = new Headers(value === undefined ? {} : { "retry-after": value });
    const response = new Response(null, { status: 429, headers });
    const clock = { now: () => now };
    const mail = async () => check(response, 429, headers, clock, parseRetryAfter, RateLimitError);
    const scheduler = createTestScheduler({ now, work: { mail } });
    await scheduler.enqueue({ work: "mail", id: "first" });
    await scheduler.runDue();
    expect((await scheduler.whyJob("first"))?.until).toEqual(new Date(now + seconds * 1000));
  });
});
