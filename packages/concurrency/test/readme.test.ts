import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, it } from "vitest";

const text = [
  "../README.md",
  "../../../docs/pure/concurrency.md",
  "../../../docs/pure/concurrency-state.md",
]
  .map((path) => readFileSync(new URL(path, import.meta.url), "utf8"))
  .join("\n");
const examples = [...text.matchAll(/^```ts\n([\s\S]*?)^```$/gm)].map(([, code]) => code as string);

describe("the examples of the README and guide", () => {
  it.each(examples.map((code, i) => ({ n: i + 1, code })))("example $n runs", async ({ code }) => {
    const folder = mkdtempSync(join(tmpdir(), "readme-"));
    try {
      const file = pathToFileURL(join(folder, "example.ts"));
      writeFileSync(file, code);
      await import(/* @vite-ignore */ file.href);
      expect(code).toContain("assert");
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});
