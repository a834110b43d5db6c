// The repository's Markdown, parsed as a git host parses it. Paths are relative to the root.
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { fileURLToPath } from "node:url";
import Slugger from "github-slugger";
import MarkdownIt from "markdown-it";

export interface Page {
  readonly path: string;
  readonly title: string;
  readonly anchors: readonly string[];
  readonly links: readonly string[];
  /** The fenced blocks in TypeScript. */
  readonly examples: readonly Example[];
  /** The fenced blocks in any language. */
  readonly codeBlocks: readonly Example[];
}

export interface Example {
  readonly path: string;
  /** The line of the opening fence, counted from 1. */
  readonly line: number;
  readonly code: string;
}

export const root: string = fileURLToPath(new URL("../..", import.meta.url));
const parser = new MarkdownIt({ html: true });

/** Every file that git does not ignore, whether committed or not. */
export function repositoryFiles(): string[] {
  const args = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
  const paths = execFileSync("git", args, { cwd: root, encoding: "utf8" }).split("\0");
  return paths.filter((path) => path !== "" && existsSync(join(root, path))).sort();
}

export function readPages(folder = ""): Page[] {
  return repositoryFiles()
    .filter((path) => path.startsWith(folder) && path.endsWith(".md"))
    .map((path) => parsePage(path, readFileSync(join(root, path), "utf8")));
}

export function parsePage(path: string, text: string): Page {
  const blocks = parser.parse(text, {});
  const tokens = blocks.flatMap((block) => block.children ?? [block]);
  const html = tokens
    .map(({ type, content }) => (type.startsWith("html_") ? content : ""))
    .join("");
  const headings = blocks
    .filter((_, index) => blocks[index - 1]?.type === "heading_open")
    .map(({ children }) => (children ?? []).filter(({ type }) => type !== "html_inline"))
    .map((parts) => parts.map(({ content }) => content).join(""));
  const slugger = new Slugger();
  const fenced = (language: RegExp): Example[] =>
    blocks
      .filter(({ type, info }) => type === "fence" && language.test(info))
      .map(({ map, content }) => ({ path, line: (map?.[0] ?? 0) + 1, code: content }));
  return {
    path,
    title: headings[0] ?? path,
    anchors: [...headings.map((heading) => slugger.slug(heading)), ...attributes(html, "id")],
    links: [
      ...tokens.flatMap((token) => token.attrGet("href") ?? token.attrGet("src") ?? []).map(String),
      ...attributes(html, "href|src"),
    ],
    examples: fenced(/^(ts|typescript)\b/),
    codeBlocks: fenced(/^/),
  };
}

/** The values of the double-quoted HTML attributes whose name matches the pattern. */
export function attributes(html: string, names: string): string[] {
  const pattern = new RegExp(`<\\w[^<>]*?\\s(?:${names})="([^"]*)"`, "g");
  return [...html.matchAll(pattern)].map(([, value = ""]) => value);
}

/** The target of a link in the file `from`, or `undefined` for an external link. */
export function resolveLink(
  from: string,
  link: string,
): { path: string; anchor: string } | undefined {
  if (/^([a-z][a-z\d+.-]*:|\/\/)/i.test(link)) return undefined;
  const [location = "", anchor = ""] = link.split("#");
  const file = decodeURIComponent(location.replace(/\?.*/, ""));
  const folder = file.startsWith("/") ? "." : posix.dirname(from);
  const path = file === "" ? from : posix.join(folder, file).replace(/\/$/, "");
  return { path, anchor: decodeURIComponent(anchor) };
}
