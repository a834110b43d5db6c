import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { listFiles } from "../checks/source-tree.mjs";
import { HOMEPAGES, siteOf } from "../release/site.ts";
import { linkToSite } from "../release/site-links.ts";
import { publishedManifest, stageManual } from "../release/tarballs.ts";
import { publicWorkspaces, repositoryUrl } from "../release/workspaces.ts";
import { plant, root } from "./planted-tree.ts";

const repository = "git+https://github.com/acme/jobs.git";
const site = "https://acme.github.io/jobs/";
const read = (...path: string[]): string => readFileSync(join(...path), "utf8");

it.each([
  ["git+https://github.com/Acme/Mesh.js.git", "https://acme.github.io/Mesh.js/"],
  ["git+https://github.com/Acme/Acme.github.io.git", "https://acme.github.io/"],
  ["git+https://github.com/acme/ada.github.io.git", "https://acme.github.io/ada.github.io/"],
  ["git+https://example.org/acme/jobs.git", undefined],
  [undefined, undefined],
])("the site of %s is %s", (url, expected) => expect(siteOf(url)).toBe(expected));

describe.each(publicWorkspaces())("the package $folder", (one) => {
  it("has an existing guide on the site as its homepage, if there is a site", () => {
    const homepageOf = (url: string | undefined): string | undefined =>
      JSON.parse(publishedManifest(one, url)).homepage;
    expect(homepageOf(repository)).toMatch(/^https:\/\/acme\.github\.io\/jobs\/\w+\/\w+\.html$/);
    expect(existsSync(join(root, HOMEPAGES[one.folder] ?? "none"))).toBe(true);
    expect(homepageOf(undefined)).toBeUndefined();
  });

  it("links the manual on the site, and no page of it on GitHub", () => {
    const target = plant({});
    stageManual(one, target, repository);
    const files = readdirSync(target, { recursive: true, encoding: "utf8" });
    const pages = files.filter((path) => path.endsWith(".md")).map((page) => read(target, page));
    expect(read(target, "README.md")).toContain(`](${site}`);
    expect(pages.join("").match(/\/blob\/v[^/]+\/docs\/[^)]*\.(md|html)\b/g)).toBeNull();
  });
});

describe("a page that release:prepare has linked to the site", () => {
  const previousSite = siteOf(repositoryUrl());
  const prepared = (source: string): string =>
    linkToSite(read(root, source), { source, site, previousSite });

  it("changes the README's section Documentation, and elsewhere only links to the tester", () => {
    const links = "[a](docs/install.md#x) [b](docs/try-an-expression.html) [c](LICENSE)";
    const tester = `[b](${site}try-an-expression.html) [c](LICENSE)`;
    const page = (outside: string, inside: string): string =>
      `${outside}\n## Documentation\n${inside}\n## Next\n${outside}\n`;
    expect(linkToSite(page(links, links), { source: "README.md", site, previousSite })).toBe(
      page(`[a](docs/install.md#x) ${tester}`, `[a](${site}install.html#x) ${tester}`),
    );
  });

  it.each([
    ["README.md", ["", "reference/api/", "try-an-expression.html"]],
    ["docs/reference/api/index.md", ["reference/api/generated/cron.html"]],
  ])("%s leads to the site, and does not ask the reader to build it", (source, paths) => {
    for (const path of paths) expect(prepared(source)).toContain(`](${site}${path})`);
    expect(prepared(source)).not.toContain("npm run docs");
  });

  it("has no link to the tester's source", () => {
    const pages: string[] = listFiles(root).filter((path) => path.endsWith(".md"));
    const links = pages.flatMap((page) => prepared(page).match(/\]\(\S*try-an-expression/g) ?? []);
    expect(new Set(links)).toEqual(new Set([`](${site}try-an-expression`]));
  });

  it("stays as it is when prepared again, and follows a renamed repository", () => {
    const source = "README.md";
    const again = (next: string): string =>
      linkToSite(prepared(source), { source, site: next, previousSite: site });
    const renamed = "https://ada.github.io/";
    expect(again(site)).toBe(prepared(source));
    expect(again(renamed)).toBe(prepared(source).replaceAll(site, renamed));
  });
});
