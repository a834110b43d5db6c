// Runs each example of the README in an empty project that has only the packages that it needs.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { npmCommand } from "../child-process.mjs";
import { run } from "../release/command.ts";
import { withoutUnpublished } from "../release/manual.ts";
import { checkPureExamples } from "../release/rehearsal/pure.ts";
import { examplesOf } from "../release/rehearsal/readme.ts";
import { stopServices } from "../release/rehearsal/services.ts";
import { packAll, type Tarball } from "../release/tarballs.ts";
import { publicWorkspaces } from "../release/workspaces.ts";
import { root } from "./planted-tree.ts";

const TIMEOUT_MS = 300_000;
const readme = readFileSync(join(root, "README.md"), "utf8");
const examples = examplesOf(withoutUnpublished(readme));
const scratch = mkdtempSync(join(tmpdir(), "mesh-readme-"));
// `npm run` exports this setting, and an install refuses it as a variable.
const env = { ...process.env, npm_config_allow_scripts: undefined };
const PURE = ["@mesh/cron", "@mesh/jobs", "@mesh/concurrency", "@mesh/declaration"];
const SIZES = [
  { size: "pure", packages: PURE, mostPackages: 7 },
  { size: "library", packages: ["@mesh/scheduler"], mostPackages: 18 },
  { size: "fleet", packages: ["@mesh/cli"], mostPackages: Infinity },
];
let tarballs: readonly Tarball[] = [];

beforeAll(async () => {
  tarballs = await packAll(join(scratch, "tarballs"));
}, TIMEOUT_MS);
afterEach(stopServices);
afterAll(() => rmSync(scratch, { recursive: true, force: true }), TIMEOUT_MS);

it("the README links every public package, and the four pure ones first", () => {
  const listed = readme.match(/(?<=\[`)@[^`]+(?=`\]\([\w/]+\/README\.md\))/g) ?? [];
  const names = publicWorkspaces().map(({ manifest }) => manifest.name);
  expect(listed.toSorted()).toEqual(names.toSorted());
  expect(listed.slice(0, 4)).toEqual(PURE);
});

it.each(SIZES)("the $size example runs", { timeout: TIMEOUT_MS }, async (size) => {
  const { check } = examples[SIZES.indexOf(size)] ?? expect.unreachable();
  const project = await installTarballs(size.packages);
  expect(installed(project.cwd).length).toBeLessThanOrEqual(size.mostPackages);
  await check(project);
});

it("the pure packages' examples run without Temporal", { timeout: TIMEOUT_MS }, async () => {
  await checkPureExamples(await installTarballs(PURE), PURE);
});

it("the install commands name what the examples need, as tarballs and after a release", async () => {
  const needed = SIZES.flatMap(({ packages }) => packages);
  expect(examples.map(({ install }) => install.match(/@\S+/g))).toEqual([PURE, needed, needed]);
  const line = readme.match(/(?<=^npm install ).*/gm)?.join(" ") ?? expect.unreachable();
  const script = `printf '%s\\n' ${line.replaceAll("/path/to/mesh", '"$0"')}`;
  const expanded = await run("bash", ["-c", script, scratch]);
  expect(expanded.trimEnd().split("\n").sort()).toEqual(tarballsFor(needed));
});

it("the commands for a fresh clone install their tools first", () => {
  const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  for (const name of ["start", "test", "build"]) {
    expect(scripts[`pre${name}`], name).toContain("scripts/bootstrap.mjs");
  }
});

const tarballsFor = (names: readonly string[]): readonly string[] =>
  [...new Set(names.flatMap(withSiblings))].sort();

/** A new project with these packages, for which tarballs stand in. */
async function installTarballs(names: readonly string[]) {
  const wanted = tarballsFor(names);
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
