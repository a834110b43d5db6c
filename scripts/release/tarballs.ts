// Packs each public workspace from a temporary copy, to which its pages and notices are added.
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve, sep } from "node:path";
import { npmCommand } from "../child-process.mjs";
import { run } from "./command.ts";
import { relink, shippedDocuments, webRootOf, withoutUnpublished } from "./manual.ts";
import { homepageOf, siteOf } from "./site.ts";
import { publicWorkspaces, repositoryUrl, root, type Workspace } from "./workspaces.ts";

export interface Tarball {
  /** The name and version, as in `@mesh/cron@1.2.3`. */
  readonly id: string;
  readonly path: string;
}

const NOTICES = "THIRD-PARTY-LICENSES";
const INIT_LIBRARIES = ["musl", "zig"].map((name) =>
  join(root, "packages/host/init/licenses", name),
);
const STANDARD_FILES = ["README.md", "LICENSE", "CHANGELOG.md"];
const SMALL = /\/(cron|jobs|concurrency|declaration|nestjs)@/;
const MAX_SMALL_BYTES = 150_000;

/** Packs the workspaces as last built, and returns the tarballs in publishing order. */
export async function packAll(
  destination: string,
  workspaces: readonly Workspace[] = publicWorkspaces(),
): Promise<readonly Tarball[]> {
  mkdirSync(destination, { recursive: true });
  const staging = mkdtempSync(join(tmpdir(), "mesh-pack-"));
  try {
    const folders = workspaces.map((workspace) => stage(workspace, staging));
    const args = ["pack", "--json", "--pack-destination", destination, ...folders];
    const output = await run(...npmCommand(args), { cwd: staging });
    const packed = Object.values<{ id: string; filename: string; size: number }>(
      JSON.parse(output),
    );
    for (const { id, size } of packed) checkSize(id, size);
    const names = packed.map(({ filename }) => filename);
    for (const name of otherVersions(readdirSync(destination), names))
      rmSync(join(destination, name));
    return packed.map(({ id, filename }) => ({ id, path: join(destination, filename) }));
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

/** The tarballs of the same packages in other versions, which the install lines would match too. */
export function otherVersions(files: readonly string[], packed: readonly string[]): string[] {
  const packageOf = (file: string): string | undefined =>
    /^(.+?)-\d+\.\d+\.\d.*\.tgz$/.exec(file)?.[1];
  const packages = new Set(packed.map(packageOf));
  return files.filter((file) => !packed.includes(file) && packages.has(packageOf(file)));
}

/** Throws if a package that must stay small has outgrown its limit. */
export function checkSize(id: string, bytes: number): void {
  if (!SMALL.test(id) || bytes <= MAX_SMALL_BYTES) return;
  const help = "ship fewer pages in scripts/release/manual.ts, or less code";
  throw new Error(`${id} packs to ${bytes} bytes; at most ${MAX_SMALL_BYTES}\nhelp: ${help}`);
}

/** The package.json that users get: no scripts, and no mention of private workspaces. */
export function publishedManifest(
  { folder, manifest }: Workspace,
  url: string | undefined,
): string {
  const published = {
    ...manifest,
    homepage: homepageOf(folder, siteOf(url)),
    repository: url === undefined ? undefined : { type: "git", url, directory: folder },
    files: [...new Set([...(manifest.files ?? []), ...STANDARD_FILES, NOTICES, "docs"])],
    scripts: undefined,
    devDependencies: undefined,
    "size-limit": undefined,
  };
  return `${JSON.stringify(published, undefined, 2)}\n`;
}

function stage(workspace: Workspace, staging: string): string {
  const target = join(staging, workspace.folder);
  const patterns = (workspace.manifest.files ?? []).filter((pattern) => !pattern.startsWith("!"));
  for (const name of patterns.map((pattern) => pattern.replace(/\/.*/, ""))) {
    cpSync(join(root, workspace.folder, name), join(target, name), { recursive: true });
  }
  stageManual(workspace, target, repositoryUrl());
  writeFileSync(join(target, "package.json"), publishedManifest(workspace, repositoryUrl()));
  const notices = bundledPackages(workspace).map(licenseOf).join("\n\n");
  if (notices !== "") writeFileSync(join(target, NOTICES), notices);
  return target;
}

/**
 * Writes the workspace's pages into `target`. Without the repository's `url` nothing can be
 * published, so the pages keep their notice of that.
 */
export function stageManual(
  { folder, manifest }: Workspace,
  target: string,
  url: string | undefined,
): void {
  for (const name of STANDARD_FILES) cpSync(join(root, folder, name), join(target, name));
  const shipped = shippedDocuments(folder);
  for (const path of shipped) cpSync(join(root, path), join(target, path), { recursive: true });
  const addresses = { webRoot: webRootOf(url, manifest.version), site: siteOf(url) };
  const pages = readdirSync(target, { recursive: true, encoding: "utf8" }).map(withSlashes);
  for (const page of pages.filter((path) => path.endsWith(".md"))) {
    const source = page.startsWith("docs/") ? page : `${folder}/${page}`;
    const written = readFileSync(join(target, page), "utf8");
    const text = url === undefined ? written : withoutUnpublished(written);
    writeFileSync(
      join(target, page),
      relink(text, { source, target: page, shipped, ...addresses }),
    );
  }
}

const DASHBOARD_LIBRARIES = ["ansi-regex", "preact"];

/** The folders of third-party packages whose code is in the build, according to its source maps. */
function bundledPackages({ folder, manifest }: Workspace): readonly string[] {
  const dist = join(root, folder, "dist");
  const found = readdirSync(dist)
    .filter((name) => name.endsWith(".map"))
    .flatMap((name): string[] => JSON.parse(readFileSync(join(dist, name), "utf8")).sources)
    .flatMap((source) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(source)?.[0] ?? [])
    .map((path) => resolve(dist, path));
  // The dashboard is embedded as a string, so no source map lists its libraries.
  const hasDashboard = ["@mesh/dashboard", "@mesh/fleet"].some(
    (name) => manifest.devDependencies?.[name],
  );
  if (hasDashboard)
    found.push(...DASHBOARD_LIBRARIES.map((name) => join(root, "node_modules", name)));
  // The builds of the init are embedded too, and contain a C library.
  if (manifest.devDependencies?.["@mesh/host"]) found.push(...INIT_LIBRARIES);
  return [...new Set(found)].sort();
}

function licenseOf(folder: string): string {
  const files = readdirSync(folder).filter((name) => /^LICEN[CS]E(\.\w+)?$/i.test(name));
  if (files.length === 0) throw new Error(`${folder} is bundled, but has no LICENSE file`);
  const texts = files.sort().map((name) => readFileSync(join(folder, name), "utf8"));
  const title = withSlashes(folder).replace(/.*\/(node_modules|licenses)\//, "");
  return `# ${title}\n\n${texts.join("\n")}`;
}

function withSlashes(path: string): string {
  return path.replaceAll(sep, "/");
}
