// Which files of the manual a package ships, and where their links lead once they are packed.
import { posix } from "node:path";
import { addressOnSite } from "./site.ts";
import { PURE_FOLDERS } from "./workspaces.ts";

const CRON = ["pure/cron.md", "pure/cron-dialects.md", "pure/cron-time-zones.md"];
const JOBS = ["pure/jobs.md", "pure/jobs-state-machine.md", "pure/jobs-lifecycle.md"];
const CONCURRENCY = ["pure/concurrency.md", "pure/concurrency-state.md"];
const DECLARATION = ["pure/declaration.md", "pure/declaration-hosts.md"];
const API = "reference/api/index.md";
const PURE = ["install.md", "pure/index.md", "concepts/glossary.md", API];
const SERVICE = [
  "install.md",
  "upgrade.md",
  "concepts/",
  ...CRON,
  ...JOBS,
  ...CONCURRENCY,
  "reference/limits.md",
];
const FLEET = [
  ...SERVICE,
  "fleet/",
  "operate/",
  "reference/configuration.md",
  "reference/errors/cli.md",
  "reference/errors/server.md",
];

/** Files and folders under docs/, by workspace. */
const SHIPPED: Readonly<Record<string, readonly string[]>> = {
  "packages/cron": [...PURE, ...CRON, "reference/errors/cron.md"],
  "packages/jobs": [...PURE, ...JOBS, "pure/build-a-scheduler.md", "reference/errors/jobs.md"],
  "packages/concurrency": [
    ...PURE,
    ...CONCURRENCY,
    "pure/build-a-scheduler.md",
    "reference/errors/concurrency.md",
  ],
  "packages/declaration": [
    "install.md",
    API,
    ...DECLARATION,
    "reference/manifest.md",
    "reference/errors/declaration.md",
  ],
  "packages/nestjs": ["install.md", "library/nestjs.md"],
  "packages/scheduler": [
    ...SERVICE,
    "library/",
    "examples/embed/README.md",
    "examples/embed/src/",
    "examples/tasks/",
    "reference/compatibility.md",
    "reference/errors/scheduler.md",
    "reference/http-api.md",
  ],
  "apps/agent": FLEET,
  "apps/server": [...FLEET, "reference/http-api.md", "reference/openapi.json"],
  "apps/cli": [
    ...FLEET,
    "examples/cronjob.yaml",
    "examples/cronjob-nightly.yaml",
    "examples/job.yaml",
    "examples/job-retry.yaml",
    "examples/module.yaml",
    "reference/cli.md",
    "reference/errors/declaration.md",
    "reference/http-api.md",
    "reference/kubernetes.md",
    "reference/manifest.md",
  ],
};

/** The files and folders that a workspace ships from the manual, relative to the repository. */
export function shippedDocuments(folder: string): readonly string[] {
  const paths = SHIPPED[folder];
  if (paths !== undefined) return paths.map((path) => `docs/${path}`);
  throw new Error(`${folder} ships no manual\nhelp: list its pages in scripts/release/manual.ts`);
}

/** Where a page comes from, and what is around it when it is packed. */
export interface Packing {
  /** The page's path in the repository. */
  readonly source: string;
  /** Its path in the package. */
  readonly target: string;
  readonly shipped: readonly string[];
  /** The address of the release's files on a git host, ending in a slash. */
  readonly webRoot: string | undefined;
  /** The address of the manual's site, ending in a slash. */
  readonly site: string | undefined;
}

/** A link or an image whose target is in the repository. */
export interface Link {
  readonly isImage: boolean;
  readonly text: string;
  /** The target, relative to the repository. */
  readonly path: string;
  /** Empty, or with its `#`. */
  readonly anchor: string;
}

/** A code block, a code span, or a link or image whose text may hold code spans. */
const TOKEN = /^ *```.*?^ *```|`[^`\n]*`|(!?)\[((?:[^[\]`]|`[^`\n]*`)*)\]\(([^\s)]+)\)/gms;

/**
 * The page with links that work in its package. A link to a file that is not shipped leads to the
 * site if that has it as a page, otherwise to the git host. Without either, it becomes plain text.
 */
export function relink(markdown: string, packing: Packing): string {
  const { source, target, shipped, webRoot, site } = packing;
  return replaceLinks(markdown, source, ({ isImage, text, path, anchor }) => {
    const label = `${isImage ? "!" : ""}[${text}]`;
    const isShipped = shipped.some((one) =>
      one.endsWith("/") ? `${path}/`.startsWith(one) : path === one,
    );
    // The registry's website shows a README without the files beside it.
    if (isShipped && (target !== "README.md" || webRoot === undefined)) {
      return `${label}(${posix.relative(posix.dirname(target), path) || "."}${anchor})`;
    }
    if (webRoot === undefined) return isImage ? "" : text;
    const address = (site && addressOnSite(site, path)) ?? webRoot + path;
    return `${label}(${address}${isImage ? "?raw=true" : anchor})`;
  });
}

/** Replaces each relative link of the page at `source`, unless `replace` returns `undefined`. */
export function replaceLinks(
  markdown: string,
  source: string,
  replace: (link: Link) => string | undefined,
): string {
  return markdown.replace(TOKEN, (token, mark: string, text: string, link?: string) => {
    if (link === undefined || /^(#|[a-z]+:)/.test(link)) return token;
    const [file = ""] = link.split("#");
    const path = posix.join(posix.dirname(source), file);
    return replace({ isImage: mark === "!", text, path, anchor: link.slice(file.length) }) ?? token;
  });
}

/** The only pages with passages that hold until the first release. */
export const UNPUBLISHED_PAGES: readonly string[] = [
  "README.md",
  "docs/install.md",
  ...PURE_FOLDERS.map((folder) => `${folder}/README.md`),
];

const UNPUBLISHED = /^<!-- unpublished -->\r?$.*?^<!-- \/unpublished -->(?:\r?\n|$)/gms;

const TARBALLS = /\/path\/to\/mesh\/tarballs\/([\w.-]+)-\{([\w,]+)\}-\*\.tgz/g;

/**
 * The page without those passages, and without the second empty line that one would leave. A
 * remaining list of tarballs becomes the names of their packages.
 */
export function withoutUnpublished(markdown: string): string {
  const [first = "", ...rest] = markdown.split(UNPUBLISHED);
  const published = rest.reduce(
    (page, part) => page + (/\n\r?\n$/.test(page) ? part.replace(/^\r?\n/, "") : part),
    first,
  );
  return published.replace(TARBALLS, (_, scope: string, names: string) =>
    names.replace(/(\w+)(,?)/g, (__, name, comma) => `@${scope}/${name}${comma && " "}`),
  );
}

/** Where GitHub shows the files of a release. Undefined for a repository elsewhere. */
export function webRootOf(repository: string | undefined, version: string): string | undefined {
  const [, name] = /github\.com[:/](.+?)(?:\.git)?\/?$/.exec(repository ?? "") ?? [];
  return name === undefined ? undefined : `https://github.com/${name}/blob/v${version}/`;
}
