// Keeps the addresses of released manuals working. A static host never sees an anchor, so a script
// in the old page does the redirecting. An address is a path from docs/, with an optional anchor.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { base } from "./hosting.ts";
import { type Page, root } from "./markdown.ts";

/** The current address for each released address that has changed. */
export type Redirects = ReadonlyMap<string, string>;

export const releasedList: string = join(root, "docs/.vitepress/released-addresses.txt");

export function readReleased(): string[] {
  return readFileSync(releasedList, "utf8").split(/\r?\n/).filter(Boolean);
}

/** The address of a page, followed by those of its anchors. */
export function addressesOf({ path, anchors }: Page): string[] {
  const page = posix.relative("docs", path);
  return [page, ...anchors.map((anchor) => `${page}#${anchor}`)];
}

/** Finds where each released address leads, and reports those that lead nowhere. */
export function findRedirects(
  pages: readonly Page[],
  released: readonly string[],
  moved: Readonly<Record<string, string>>,
): { redirects: Redirects; problems: string[] } {
  const current = new Set(pages.flatMap(addressesOf));
  // A title or heading that another page already had, such as "Limits", is not the moved section.
  const added = pages.flatMap((each) => {
    const [page = "", title = "", ...headings] = addressesOf(each);
    const addresses = released.includes(page) ? headings : [title, ...headings];
    return addresses.filter((address) => !released.includes(address));
  });
  const candidatesFor = (address: string): string[] => {
    if (moved[address] !== undefined) return [moved[address]];
    const [oldPage = "", anchor] = address.split("#");
    if (anchor === undefined) return [];
    const page = moved[oldPage] ?? oldPage;
    if (current.has(`${page}#${anchor}`)) return [`${page}#${anchor}`];
    const folder = posix.dirname(page);
    return added.filter((each) => each.endsWith(`#${anchor}`) && posix.dirname(each) === folder);
  };
  const redirects = new Map<string, string>();
  const problems: string[] = [];
  for (const address of released.filter((each) => !current.has(each))) {
    const candidates = candidatesFor(address).filter((each) => current.has(each));
    const [target] = candidates;
    if (target !== undefined && candidates.length === 1) {
      redirects.set(address, target);
      continue;
    }
    const reason = target === undefined ? "leads nowhere" : `could be ${candidates.join(" or ")}`;
    const fix = "give its current address in docs/.vitepress/moved.ts";
    problems.push(`${address}: this released address ${reason}; ${fix}`);
  }
  return { redirects, problems };
}

/** The script that sends a visitor of `page` to the current address, if the page needs one. */
export function redirectScript(page: string, redirects: Redirects): string | undefined {
  const byHash = [...redirects]
    .filter(([from]) => from.split("#")[0] === page)
    .map(([from, to]) => [from.slice(page.length), urlOf(to)]);
  if (byHash.length === 0) return undefined;
  return `{
  const targets = new Map(${JSON.stringify(byHash)});
  const target = targets.get(decodeURIComponent(location.hash)) ?? targets.get("");
  if (target) location.replace(target);
}`;
}

/** Writes a redirecting HTML file into the built site for each page that has moved. */
export function writeMovedPages(folder: string, redirects: Redirects): void {
  for (const [page, target] of [...redirects].filter(([from]) => !from.includes("#"))) {
    const file = join(folder, page.replace(/\.md$/, ".html"));
    const url = urlOf(target);
    const html = [
      '<!doctype html><meta charset="utf-8"><title>This page has moved</title>',
      `<script>${redirectScript(page, redirects)}</script>`,
      `<noscript><meta http-equiv="refresh" content="0; url=${url}"></noscript>`,
      `<a href="${url}">This page has moved.</a>`,
    ];
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, html.join("\n"));
  }
}

function urlOf(address: string): string {
  return base + address.replace(/\.md(?=#|$)/, ".html");
}
