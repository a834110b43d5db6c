import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parseOptions, ROOT } from "../../bench/driver/options.ts";
import { PAGES, publish } from "../../bench/pages.ts";

const PUBLISHED = join(ROOT, "docs/reference/benchmarks");

const partsIn = (folder: string): string[] =>
  PAGES.map(({ name }) => `${name}.md`)
    .flatMap((file) => readFileSync(join(folder, file), "utf8").split(/^(?=##+ )/m))
    .map((part) => part.trim());

const CASES = PAGES.flatMap((page) => page.sections.map((section) => ({ page, section })));

it.each(CASES)("$section.name replaces its own results and no others", ({ page, section }) => {
  const folder = mkdtempSync(join(tmpdir(), "mesh-pages-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  cpSync(PUBLISHED, folder, { recursive: true });
  const updates = section.headings.map((heading) => `${heading}\n\nNew figures.`);

  publish(page, updates.join("\n\n"), folder);

  const expected = partsIn(PUBLISHED).map(
    (part) => updates[section.headings.indexOf(part.split("\n")[0] ?? "")] ?? part,
  );
  expect(expected).toEqual(expect.arrayContaining(updates));
  expect(partsIn(folder)).toEqual(expected);
});

it("the flags below each published section select that section, and rewrite it", () => {
  const flags = partsIn(PUBLISHED).flatMap((part) => /^Flags: `(.*?)`/m.exec(part)?.[1] ?? []);
  const selected = flags.map((line) => parseOptions(line.split(" "), {}, PAGES));
  expect(selected.map(({ sections }) => sections)).toEqual(
    CASES.map(({ section }) => [section.name]),
  );
  expect(selected.every(({ writesPage }) => writesPage)).toBe(true);
});
