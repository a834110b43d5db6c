import { readdirSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { attributes, type Page, resolveLink } from "../markdown.ts";

type Linked = Pick<Page, "path" | "links" | "anchors">;

/** Links to a missing file, folder or anchor. External links are not requested. */
export function linkProblems(pages: readonly Linked[], files: readonly string[]): string[] {
  const anchors = new Map(pages.map((page) => [page.path, new Set(page.anchors)]));
  const existing = new Set(files);
  for (const path of existing) existing.add(posix.dirname(path));
  return pages.flatMap(({ path, links }) =>
    [...new Set(links)].flatMap((link) => {
      const target = resolveLink(path, link);
      if (target === undefined) return [];
      if (!existing.has(target.path)) return [`${path}: ${link}: no such file`];
      const isMissing = target.anchor && anchors.get(target.path)?.has(target.anchor) === false;
      return isMissing ? [`${path}: ${link}: no such anchor`] : [];
    }),
  );
}

/** The same check for the HTML of a site that is served under `base`, including its navigation. */
export function siteProblems(folder: string, base: string): string[] {
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" });
  const served = (path: string): string => base.slice(1) + path;
  const pages = files
    .filter((path) => path.endsWith(".html"))
    .map((path) => {
      const html = readFileSync(join(folder, path), "utf8");
      const links = attributes(html, "href|src").map((link) =>
        link.replace(/\/(?=#|$)/, "/index.html"),
      );
      return { path: served(path), links, anchors: attributes(html, "id") };
    });
  return linkProblems(pages, files.map(served));
}
