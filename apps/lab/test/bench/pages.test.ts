import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { ROOT } from "../../bench/options.ts";
import { publish, SECTIONS } from "../../bench/report/pages.ts";

const PUBLISHED = join(ROOT, "docs/reference/benchmarks");

const partsIn = (folder: string): string[] =>
  ["index.md", "scheduler.md"]
    .flatMap((file) => readFileSync(join(folder, file), "utf8").split(/^(?=##+ )/m))
    .map((part) => part.trim());

it.each(SECTIONS)("the benchmark $name replaces its own results and no others", (section) => {
  const folder = mkdtempSync(join(tmpdir(), "mesh-pages-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  cpSync(PUBLISHED, folder, { recursive: true });
  const updates = section.headings.map((heading) => `${heading}\n\nNew figures.`);

  publish(section, updates.join("\n\n"), folder);

  const expected = partsIn(PUBLISHED).map(
    (part) => updates[section.headings.indexOf(part.split("\n")[0] ?? "")] ?? part,
  );
  expect(expected).toEqual(expect.arrayContaining(updates));
  expect(partsIn(folder)).toEqual(expected);
});
