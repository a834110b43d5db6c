import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");

/** Codes that the source spells out: two words at least, joined by a dot, or the two plain ones. */
function codesInSource(): Set<string> {
  const codes = new Set<string>();
  for (const file of sourceFiles()) {
    const source = read(file);
    for (const pattern of [
      /code: "([a-z]+[.a-z-]*)"/g,
      /refusal\(\s*[0-9]{3},\s*"([a-z.-]+)"/g,
      /new StartError\(\s*"([a-z.-]+)"/g,
      /isUnknown \? "([a-z.-]+)" : "([a-z.-]+)"/g,
    ]) {
      for (const [, ...found] of source.matchAll(pattern))
        for (const code of found) codes.add(code);
    }
  }
  return codes;
}

function sourceFiles(): string[] {
  const root = new URL("../../src/", import.meta.url);
  const names = readdirSync(root, { recursive: true, encoding: "utf8" });
  return names.filter((name) => name.endsWith(".ts")).map((name) => `../../src/${name}`);
}

describe("the error reference", () => {
  it("lists every code of the source, and no other", () => {
    const page = read("../../../../docs/reference/errors/server.md");
    const firstColumn = page.match(/^\| `[^|]+/gm)?.join("");
    const rows = new Set(firstColumn?.match(/[a-z.-]+/g));
    // A diagnostic's own code where the input is not valid, and words that are no codes.
    const source = codesInSource();
    expect([...source].filter((code) => !rows.has(code))).toEqual([]);
    expect([...rows].filter((code) => !source.has(code))).toEqual([]);
  });
});
