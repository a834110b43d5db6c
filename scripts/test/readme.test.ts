// Runs each example of the README in an empty project that has only what its install line names.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { npmCommand } from "../child-process.mjs";
import { run } from "../release/command.ts";
import { withoutUnpublished } from "../release/manual.ts";
import { examplesOf } from "../release/rehearsal/readme.ts";
import { stopServices } from "../release/rehearsal/services.ts";
import { packAll, type Tarball } from "../release/tarballs.ts";
import { publicWorkspaces, readManifest } from "../release/workspaces.ts";
import { root } from "./planted-tree.ts";

const TIMEOUT_MS = 300_000;
const readme = readFileSync(join(root, "README.md"), "utf8");
const examples = examplesOf(withoutUnpublished(readme));
const tarballLines = readme.match(/(?<=^npm install )\/path.*/gm) ?? [];
const scratch = mkdtempSync(join(tmpdir(), "mesh-readme-"));
// `npm run` exports this setting, and an install refuses it as a variable.
const env = { ...process.env, npm_config_allow_scripts: undefined };
let tarballs: readonly Tarball[] = [];

beforeAll(async () => {
  tarballs = await packAll(join(scratch, "tarballs"));
}, TIMEOUT_MS);
afterEach(stopServices);
afterAll(() => rmSync(scratch, { recursive: true, force: true }), TIMEOUT_MS);

it("the README's table lists every public package", () => {
  const listed = readme.match(/(?<=^\| \[`)[^`]+/gm) ?? [];
  const names = publicWorkspaces().map(({ manifest }) => manifest.name);
  expect(listed.toSorted()).toEqual(names.toSorted());
});

it.each([
  { size: "pure", index: 0, mostPackages: 1 },
  { size: "library", index: 1, mostPackages: 18 },
  { size: "fleet", index: 2, mostPackages: Infinity },
])("the $size example runs", { timeout: TIMEOUT_MS }, async ({ index, mostPackages }) => {
  const { install, check } = examples[index] ?? expect.unreachable();
  const project = await installTarballs(install, tarballLines[index]);
  expect(installed(project.cwd).length).toBeLessThanOrEqual(mostPackages);
  await check(project);
});

// On Node.js 20, npm would choose a 1.x, the last whose `engines` include it.
it("the library's example installs the SQLite driver that the tests use", () => {
  const major = readManifest(root).dependencies?.["@photostructure/sqlite"]?.match(/\d+/)?.[0];
  expect(examples[1]?.install.split(" ")).toContain(`@photostructure/sqlite@${major}`);
});

/**
 * A new project with what the command installs by name, for which tarballs stand in. The README's
 * line with tarballs, which the first release removes, must expand to the same ones.
 */
async function installTarballs(command: string, tarballLine: string | undefined) {
  const wanted = [...new Set(command.split(" ").slice(2).flatMap(withSiblings))].sort();
  if (tarballLine !== undefined) {
    const script = `printf '%s\\n' ${tarballLine.replaceAll("/path/to/mesh", '"$0"')}`;
    const expanded = await run("bash", ["-c", script, scratch]);
    expect(expanded.trimEnd().split("\n").sort()).toEqual(wanted);
  }
  const project = { cwd: mkdtempSync(join(scratch, "project-")), env };
  writeFileSync(join(project.cwd, "package.json"), "{}");
  await run(...npmCommand(["install", "--no-audit", "--prefer-offline", ...wanted]), project);
  return project;
}

/** The tarballs of a public package and of those that it depends on; any other name as it is. */
function withSiblings(name: string): readonly string[] {
  const workspace = publicWorkspaces().find(({ manifest }) => manifest.name === name);
  if (workspace === undefined) return [name];
  const tarballOf = (wanted: string): readonly string[] =>
    tarballs.filter(({ id }) => id.startsWith(`${wanted}@`)).map(({ path }) => path);
  const siblings = Object.keys(workspace.manifest.dependencies ?? {}).filter(
    (dependency) => tarballOf(dependency).length > 0,
  );
  return [...tarballOf(name), ...siblings.flatMap(withSiblings)];
}

function installed(cwd: string): readonly string[] {
  const lock = readFileSync(join(cwd, "node_modules/.package-lock.json"), "utf8");
  return Object.keys(JSON.parse(lock).packages);
}
