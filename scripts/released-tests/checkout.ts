// A checkout of a release in which today's code has replaced the release's own.
import { cpSync, existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { ts } from "../checks/compiler.mjs";
import { listFiles } from "../checks/source-tree.mjs";
import { run } from "../release/command.ts";
import { renameScope } from "../release/rename-scope.ts";
import { allWorkspaces, root } from "../release/workspaces.ts";

/** What a workspace ships, or builds that from. The rest stays as it was in the release. */
const CODE = ["src", "schema", "dist", "package.json"];

/** Edits to the release's tests of the scheduler. Each applies only if the release has its text. */
const TEST_EDITS: readonly (readonly [path: string, from: string, to: string])[] = [
  // The test support fakes internal timers that have moved. No test on virtual time could run.
  ["test/support/sqlite.ts", "stores/sqlite/commits.ts", "model/real-timers.ts"],
  ["test/support/virtual-time.ts", "stores/sqlite/commits.ts", "model/real-timers.ts"],
  [
    "test/support/virtual-time.ts",
    "(realTimers, {",
    "(realTimers, { now: () => performance.now(),",
  ],
  [
    "simulator/process.ts",
    "const promises = {",
    "const promises = { scheduler: { yield: () => promises.setImmediate() },",
  ],
  // The count includes background statements, which the release also sends under load.
  ["system/keys-and-sync.test.ts", "length).toBeLessThan(10)", "length).toBeLessThan(100)"],
  // The check of deadlines can meet the Job while it is claimed, which counts as an attempt.
  [
    "test/contracts/late-defaults.ts",
    '("expired")).toMatchObject({ status: "failed", attempts: 0 })',
    '("expired")).toMatchObject({ status: "failed" })',
  ],
];

/**
 * Fills an empty folder. A source file that has gone since the release stays, because a test's
 * helper may still import it.
 */
export async function checkOutWithCurrentCode(release: string, checkout: string): Promise<void> {
  await run("git", ["rev-parse", "--verify", `${release}^{commit}`]).catch(() => {
    throw new Error(`"${release}" is not a commit of this clone\nhelp: fetch the whole history`);
  });
  await run("git", ["clone", "--quiet", "--shared", "--no-checkout", root, checkout]);
  await run("git", ["checkout", "--quiet", "--detach", release], { cwd: checkout });
  const [from, to] = [scopeOf(checkout), scopeOf(root)];
  if (from !== to) renameScope(checkout, listFiles(checkout), { from, to });
  for (const [path, before, after] of TEST_EDITS) {
    const file = join(checkout, "packages/scheduler", path);
    if (existsSync(file)) writeFileSync(file, readFileSync(file, "utf8").replace(before, after));
  }
  symlinkSync(join(root, "node_modules"), join(checkout, "node_modules"));
  for (const { folder } of allWorkspaces()) {
    const isPresent = (name: string): boolean => existsSync(join(root, folder, name));
    for (const name of CODE.filter(isPresent)) {
      cpSync(join(root, folder, name), join(checkout, folder, name), { recursive: true });
    }
    if (!isPresent("node_modules")) continue;
    symlinkSync(join(root, folder, "node_modules"), join(checkout, folder, "node_modules"));
  }
}

/** The test files in a folder, and those of them that import no source file but a public entry. */
export function publicTestsOf(
  checkout: string,
  folder: string,
): { readonly all: readonly string[]; readonly usingEntries: readonly string[] } {
  const files: string[] = existsSync(join(checkout, folder)) ? listFiles(checkout, folder) : [];
  const all = files.filter((path) => path.endsWith(".test.ts"));
  const usingEntries = all.filter((path) =>
    importsOf(checkout, path).every((imported) => !isInternal(checkout, imported)),
  );
  return { all, usingEntries };
}

/** The paths of the files that a test imports by relative path. Imports of types do not count. */
function importsOf(checkout: string, path: string): readonly string[] {
  const compilerOptions = { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ESNext };
  const source = readFileSync(join(checkout, path), "utf8");
  const { outputText } = ts.transpileModule(source, { compilerOptions });
  return ts
    .preProcessFile(outputText)
    .importedFiles.filter(({ fileName }) => fileName.startsWith("."))
    .map(({ fileName }) => posix.join(posix.dirname(path), fileName));
}

function isInternal(checkout: string, path: string): boolean {
  const [, workspace, name] = /^(packages\/[^/]+)\/src\/(.+)\.ts$/.exec(path) ?? [];
  if (workspace === undefined) return false;
  const { exports = {}, private: isPrivate } = manifestOf(checkout, workspace);
  return isPrivate === true || !((name === "index" ? "." : `./${name}`) in exports);
}

const scopeOf = (checkout: string): string =>
  manifestOf(checkout, "packages/cron").name.replace(/\/.*/, "");

function manifestOf(
  checkout: string,
  folder: string,
): { readonly name: string; readonly private?: boolean; readonly exports?: object } {
  return JSON.parse(readFileSync(join(checkout, folder, "package.json"), "utf8"));
}
