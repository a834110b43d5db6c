// Reads the examples of the released manual from the Git history.
import { execFileSync, spawnSync } from "node:child_process";
import { posix } from "node:path";
import { fileURLToPath } from "node:url";

export interface Example {
  /** The path, and in a page the line of the opening fence, as in `README.md:26`. */
  readonly id: string;
  readonly path: string;
  readonly language: string;
  readonly code: string;
  /** The `text` block that directly follows the code. */
  readonly output?: string | undefined;
}

/** The commit of 0.6.0. */
const RELEASE = "404e81f9";
const PACKAGES = "cron|jobs|concurrency|declaration|scheduler|nestjs|cli|server|agent";
const PAGE = new RegExp(`^(docs/(?!internals/).*|(\\w+/(${PACKAGES})/)?README)\\.md$`);
const EXAMPLE_FILE = /^docs\/examples\/([^/]+\.yaml|tasks\/.*\.mjs|embed\/src\/.*)$/;
/** The reports that list each entry's exports. The manual uses neither entry that is left out. */
const API_REPORT = /\/etc\/(?!.*-engine|.*-control-plane)(.*)\.api\.md$/;
/** Names of exports that the manual uses only for other things. */
const HOMONYMS = ["Interval", "Permission", "containers", "labels", "schedules"];
const BLOCK = /^```(\w+)\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?/gms;

const cwd = fileURLToPath(new URL("../../../..", import.meta.url));
const git = (...args: string[]): string => execFileSync("git", args, { cwd, encoding: "utf8" });

/** The pages' code blocks, the files of docs/examples, and an import of each named export. */
export function readReleasedExamples(): readonly Example[] {
  if (spawnSync("git", ["cat-file", "-e", `${RELEASE}^{commit}`], { cwd }).status !== 0) {
    const help = "run git fetch --unshallow, or give actions/checkout fetch-depth: 0";
    throw new Error(`this clone lacks the commit ${RELEASE}, which has the manual\nhelp: ${help}`);
  }
  const paths = git("ls-tree", "-r", "--name-only", RELEASE).split("\n");
  // `npm run release:scope` renames the scope in this file, but not in the history.
  const scope = posix.dirname(
    JSON.parse(git("show", `${RELEASE}:packages/cron/package.json`)).name,
  );
  const read = (pattern: RegExp) =>
    paths
      .filter((path) => pattern.test(path))
      .map((path) => ({ path, code: git("show", `${RELEASE}:${path}`) }))
      .map(({ path, code }) => ({ path, code: code.replaceAll(`${scope}/`, "@mesh/") }));
  const pages = read(PAGE);
  const spans = pages.flatMap(({ code }) => code.replace(BLOCK, "").match(/`[^`\n]+`/g) ?? []);
  const named = new Set(spans.flatMap((span) => span.match(/\w+/g) ?? []));
  return [
    ...pages.flatMap(({ path, code }) => blocksOf(path, code)),
    ...read(EXAMPLE_FILE).map(({ path, code }) => ({
      id: path,
      path,
      language: posix.extname(path).slice(1),
      code,
    })),
    ...read(API_REPORT).flatMap(({ path, code }) => importsOf(path, code, named)),
  ];
}

function blocksOf(path: string, page: string): readonly Example[] {
  return Array.from(
    page.matchAll(BLOCK),
    ({ 1: language = "", 2: code = "", 3: output, index }) => {
      const line = page.slice(0, index).split("\n").length;
      return { id: `${path}:${line}`, path, language, code, output };
    },
  );
}

/** An import of each export in an API report that the manual's prose names. */
function importsOf(path: string, report: string, named: ReadonlySet<string>): readonly Example[] {
  const entry = `@mesh/${API_REPORT.exec(path)?.[1]?.replace("-", "/")}`;
  const exported = new Set(report.match(/(?<=^export (?:\w+ |\{ (?:\w+ as )?))\w+\b(?! as)/gm));
  return [...exported]
    .filter((name) => named.has(name) && !HOMONYMS.includes(name))
    .map((name) => {
      const code = `export type { ${name} } from "${entry}";\n`;
      return { id: `${name} of ${entry}`, path, language: "export", code };
    });
}
