import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { exampleProblems } from "../checks/examples.ts";
import { linkProblems, siteProblems } from "../checks/links.ts";
import { exemptionProblems } from "../checks/tested-elsewhere.ts";
import { hostedAddress } from "../linked-files.ts";
import { parsePage } from "../markdown.ts";
import { sidebarProblems } from "../sidebar.ts";

it("reports missing files and anchors in Markdown, and ignores code", () => {
  const valid = "[a](d/b.md#the-ab-field-1) [b](d/) `[c](code.md)` [d](https://example.com)";
  const pages = [
    parsePage("a.md", `${valid} ![e](gone.png) [f][ref]\n\n[ref]: d/b.md#gone`),
    parsePage("d/b.md", "# The `a.b` field\n## The `a.b` field\n[up](../a.md)"),
  ];
  assert.deepEqual(linkProblems(pages, ["a.md", "d/b.md"]), [
    "a.md: gone.png: no such file",
    "a.md: d/b.md#gone: no such anchor",
  ]);
});

it("reports missing files and anchors in the built site", (context) => {
  const folder = mkdtempSync(join(tmpdir(), "mesh-site-"));
  context.after(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "index.html"), '<a id="a" href="/#a"><a href="#b"><img src="c.png">');
  assert.deepEqual(siteProblems(folder, "/"), [
    "index.html: #b: no such anchor",
    "index.html: c.png: no such file",
  ]);
});

it("reports a link in the built site that lacks the base path, or leaves it", (context) => {
  const folder = mkdtempSync(join(tmpdir(), "mesh-site-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const links = ["/mesh/", "/mesh/index.html", "./", "/index.html", "../index.html"];
  writeFileSync(join(folder, "index.html"), links.map((link) => `<a href="${link}">`).join(""));
  assert.deepEqual(siteProblems(folder, "/mesh/"), [
    "mesh/index.html: /index.html: no such file",
    "mesh/index.html: ../index.html: no such file",
  ]);
});

it("links a file outside the manual to the git host, if there is one", () => {
  const host = "https://example.com/blob/v1/";
  assert.equal(hostedAddress("apps/README.md", host, "usage"), `${host}apps/README.md#usage`);
  assert.equal(hostedAddress("apps/README.md", undefined), undefined);
  assert.equal(hostedAddress("docs/examples/job.yaml", host), undefined);
});

it("lists a new page in the sidebar, and reports one outside every section", () => {
  assert.deepEqual(sidebarProblems([parsePage("docs/library/new.md", "# New")]), []);
  assert.match(sidebarProblems([parsePage("docs/other/new.md", "# New")]).join(), /not in the/);
});

it("reports type errors and failed examples by line, and stops services", async () => {
  const blocks = [
    'export const count: number = "one";',
    'throw new Error("wrong result");',
    "({ start: () => setInterval(() => {}, 100) }).start();",
    "export const first: number = [1][0];",
  ];
  const page = parsePage("a.md", blocks.map((code) => `\`\`\`ts\n${code}\n\`\`\`\n`).join(""));
  assert.deepEqual(
    (await exampleProblems(page.examples)).map((problem) => problem.split("\n")[0]),
    [
      "a.md:2: Type 'string' is not assignable to type 'number'.",
      "a.md:11: Type 'number | undefined' is not assignable to type 'number'.",
      "a.md:4: the example failed",
    ],
  );
});

it("rejects an exemption whose test is missing or does not read the page", () => {
  const exemptions = { "docs/a.md": "gone.test.ts", "docs/b.md": "scripts/test/claims.test.ts" };
  assert.equal(exemptionProblems(exemptions).length, 2);
});
