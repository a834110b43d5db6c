// Pages link to examples, deployment files and source files by relative path. The site carries a
// copy of each, so those links need no repository address. If there is one, a link that leaves
// docs/ leads to the git host instead, which renders a README and highlights code.
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import type { MarkdownRenderer } from "vitepress";
import { entryPoints } from "./entry-points.ts";
import { sourceUrl } from "./hosting.ts";
import { type Page, repositoryFiles, resolveLink, root } from "./markdown.ts";

export const publicDir: string = join(root, "docs/.vitepress/generated/public");
const files = repositoryFiles();
/** Always copied, to the address that the packages link: scripts/release/site.ts. */
const TESTER = "docs/try-an-expression.html";

/** Copies every linked file to the public folder, and writes a listing for each linked folder. */
export function copyLinkedFiles(pages: readonly Page[]): void {
  rmSync(publicDir, { recursive: true, force: true });
  const targets = pages.flatMap(({ path, links }) =>
    links.flatMap((link) => resolveLink(path, link)?.path ?? []),
  );
  for (const path of new Set([TESTER, ...targets])) {
    if (pageOf(path) !== undefined || hostedAddress(path, sourceUrl) !== undefined) continue;
    if (files.includes(path)) copyFile(path);
    else copyFolder(path);
  }
}

/** A Markdown plugin that points links at the copies, and folder links at their index page. */
export function rewriteFileLinks(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push("linked-files", ({ tokens, env }) => {
    const from = `docs/${env.relativePath}`;
    for (const token of tokens.flatMap(({ children }) => children ?? [])) {
      const href = token.attrGet("href");
      const link = href === null ? undefined : resolveLink(from, href);
      if (link === undefined || pageOf(link.path) === link.path) continue;
      const page = pageOf(link.path);
      const local = posix.relative(posix.dirname(from), page ?? `docs/${copyOf(link.path)}`);
      token.attrSet("href", hostedAddress(link.path, sourceUrl, link.anchor) ?? local);
      // A target keeps the client-side router from treating the file as a page.
      if (page === undefined) token.attrSet("target", "_blank");
    }
  });
}

/** Where the git host shows a file outside docs/. Undefined if the site must carry the file. */
export function hostedAddress(
  path: string,
  host: string | undefined,
  anchor = "",
): string | undefined {
  if (host === undefined || `${path}/`.startsWith("docs/")) return undefined;
  return host + path + (anchor && `#${anchor}`);
}

function pageOf(path: string): string | undefined {
  if (!`${path}/`.startsWith("docs/")) return undefined;
  if (path.endsWith(".md")) return path;
  return [`${path}/index.md`, `${path}/README.md`].find((index) => files.includes(index));
}

/** Browsers display `.txt` where they would download `.yaml`, and servers hide dot files. */
function copyOf(path: string): string {
  if (path === TESTER) return posix.basename(path);
  const copy = `files/${path}`.replaceAll("/.", "/dot-");
  if (!files.includes(path)) return `${copy}/index.html`;
  return /\.(html|json|png|svg)$/.test(path) ? copy : `${copy}.txt`;
}

function copyFile(path: string): void {
  cpSync(join(root, path), join(publicDir, copyOf(path)));
}

function copyFolder(path: string): void {
  const contents = files.filter((file) => file.startsWith(`${path}/`));
  if (contents.length === 0) return;
  contents.forEach(copyFile);
  const folder = posix.dirname(copyOf(path));
  const items = contents.map(
    (file) => `<li><a href="${posix.relative(folder, copyOf(file))}">${file}</a></li>`,
  );
  const head = `<!doctype html><meta charset="utf-8"><title>${path}</title>`;
  writeFileSync(join(publicDir, copyOf(path)), `${head}<h1>${path}</h1><ul>${items.join("")}</ul>`);
}

/** A Markdown plugin that links the API index to the generated pages, which only the site has. */
export function linkApiPages(markdown: MarkdownRenderer): void {
  markdown.core.ruler.before("normalize", "api-pages", (state) => {
    if (state.env.relativePath !== "reference/api/index.md") return;
    state.src = state.src.replace(/^.*`npm run docs`.*\n/m, "");
    for (const { specifier, page } of entryPoints) {
      state.src = state.src.replace(
        `| \`${specifier}\` |`,
        `| [${specifier}](generated/${page}.md) |`,
      );
    }
  });
}
