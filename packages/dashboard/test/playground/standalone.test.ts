/// <reference types="node" />
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");

describe("docs/try-an-expression.html", () => {
  const page = read("../../../../docs/try-an-expression.html");

  it("is what the build gives", () => {
    const isBuilt = page === read("../../dist/try-an-expression.html");
    expect(isBuilt, "it is old: run `npm run docs` in packages/dashboard").toBe(true);
  });

  it("asks for no other file", () => {
    expect(page).toContain(`content="default-src 'none'; script-src 'sha256-`);
    expect(page.match(/<(link|script|img|iframe)[^>]+(src|href)=/)).toBeNull();
  });
});
