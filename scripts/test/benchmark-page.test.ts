import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { publishSection } from "../../packages/config/benchmark-page.mjs";
import { listFiles, readText } from "../checks/source-tree.mjs";
import { root } from "./planted-tree.ts";

function published(page: string, text: string): string {
  const folder = mkdtempSync(join(tmpdir(), "mesh-page-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "index.md");
  writeFileSync(path, page);
  publishSection(text, path);
  return readFileSync(path, "utf8");
}

describe("the shared page of benchmarks", () => {
  it("replaces the section with the same heading, and keeps the others", () => {
    const page = "# T\n\n## AB\n\nab\n\n## A\n\nold\n\n## C\n\nc\n";
    expect(published(page, "## A\n\nnew\n")).toBe(page.replace("old", "new"));
  });

  it("appends a section that it does not have", () => {
    expect(published("# T\n", "## A\n\na")).toBe("# T\n\n## A\n\na\n");
  });

  it("has the heading that each package's benchmark publishes under", () => {
    const written = listFiles(root)
      .filter((path: string) => /^(apps\/cli|packages\/[^/]+)\/bench\/[^/]+$/.test(path))
      .map((path: string) => readText(root, path))
      .filter((source: string) => source.includes("publishSection("))
      .map((source: string) => /(?<=`)## .*/.exec(source)?.[0]);
    const headings = readText(root, "docs/reference/benchmarks/index.md").match(/^## .*/gm);
    expect(new Set(written).size).toBe(7);
    expect(headings).toEqual(expect.arrayContaining(written));
  });
});
