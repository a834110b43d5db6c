import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { runInNewContext } from "node:vm";
import { base } from "../hosting.ts";
import { parsePage } from "../markdown.ts";
import { findRedirects, redirectScript, writeMovedPages } from "../redirects.ts";

const pages = [
  parsePage("docs/a/guide.md", "# Guide\n## Stays"),
  parsePage("docs/a/split.md", "# Split\n## Moves\n## Twice\n## Limits"),
  parsePage("docs/a/other.md", "# Other\n## Twice"),
  parsePage("docs/b/far.md", "# Far\n## Moves\n## Elsewhere"),
];

it("follows a section to its new page in the same folder, and a page or heading through the table", () => {
  const released = ["a/guide.md#stays", "a/guide.md#moves", "a/guide.md#twice"];
  const moved = { "a/guide.md#twice": "a/other.md#twice", "a/old.md": "b/far.md" };
  assert.deepEqual(findRedirects(pages, [...released, "a/old.md", "a/old.md#moves"], moved), {
    redirects: new Map([
      ["a/guide.md#moves", "a/split.md#moves"],
      ["a/guide.md#twice", "a/other.md#twice"],
      ["a/old.md", "b/far.md"],
      ["a/old.md#moves", "b/far.md#moves"],
    ]),
    problems: [],
  });
});

it("reports a released address that leads nowhere or to several places, and names the fix", () => {
  const lost = ["a/old.md", "a/guide.md#elsewhere", "a/guide.md#limits", "a/guide.md#typo"];
  const released = [...lost, "a/guide.md#twice", "a/split.md#limits"];
  const fix = "give its current address in docs/.vitepress/moved.ts";
  assert.deepEqual(findRedirects(pages, released, { "a/guide.md#typo": "a/gone.md" }).problems, [
    ...lost.map((address) => `${address}: this released address leads nowhere; ${fix}`),
    `a/guide.md#twice: this released address could be a/split.md#twice or a/other.md#twice; ${fix}`,
  ]);
});

it("follows a section to the title of a new page, but not to that of a released page", () => {
  const targets = (...released: string[]) => [
    ...findRedirects(pages, ["a/guide.md#other", ...released], {}).redirects.values(),
  ];
  assert.deepEqual(targets(), ["a/other.md#other"]);
  assert.deepEqual(targets("a/other.md"), []);
});

it("redirects a visitor of a moved section, and leaves other visitors on the page", () => {
  const redirects = new Map([["a/guide.md#moves", "a/split.md#moves"]]);
  const script = redirectScript("a/guide.md", redirects) ?? "";
  assert.equal(destination(script, "#moves"), `${base}a/split.html#moves`);
  assert.equal(destination(script, "#stays"), undefined);
  assert.equal(destination(script, ""), undefined);
  assert.equal(redirectScript("a/split.md", redirects), undefined);
});

it("writes a file that redirects every visitor of a moved page", (context) => {
  const folder = mkdtempSync(join(tmpdir(), "mesh-site-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const released = ["a/old.md", "a/old.md#moves"];
  writeMovedPages(folder, findRedirects(pages, released, { "a/old.md": "b/far.md" }).redirects);
  const html = readFileSync(join(folder, "a/old.html"), "utf8");
  const script = /<script>(.*)<\/script>/s.exec(html)?.[1] ?? "";
  assert.equal(destination(script, "#moves"), `${base}b/far.html#moves`);
  assert.equal(destination(script, "#unknown"), `${base}b/far.html`);
});

function destination(script: string, hash: string): string | undefined {
  const visited: string[] = [];
  runInNewContext(script, { location: { hash, replace: (url: string) => visited.push(url) } });
  return visited[0];
}
