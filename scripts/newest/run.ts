// `npm run test:newest`: runs the tests of each integration beside the library's newest release.
// Arguments select the test files whose path contains one of them.
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { listFiles } from "../checks/source-tree.mjs";
import { childEnvironment, npmCommand, toolEntry } from "../child-process.mjs";
import { main, run } from "../release/command.ts";
import { packAll } from "../release/tarballs.ts";
import { allWorkspaces, publicWorkspaces, readManifest, root } from "../release/workspaces.ts";
import { newestRanges, STACK_TESTS, WORKSPACE_LIBRARIES, WORKSPACE_TESTS } from "./libraries.ts";

const filters = process.argv.slice(2);
const env: NodeJS.ProcessEnv = childEnvironment(process.env);

await main(async () => {
  const scratch = mkdtempSync(join(tmpdir(), "mesh-newest-"));
  const [project, stacks, checkout] = ["project", "stacks", "checkout"].map((name) =>
    join(scratch, name),
  ) as [string, string, string];
  try {
    const versions = await installNewest(project, stacks);
    const results: [string, boolean | undefined][] = [
      ["every entry loads", await importEntries(project)],
    ];
    copyCheckout(checkout, project);
    for (const [name, tests] of Object.entries(WORKSPACE_TESTS)) {
      results.push([`tests of ${name}`, runTests(join(checkout, "packages", name), tests)]);
    }
    env.MESH_TEST_STACKS = stacks;
    const scheduler = join(root, "packages/scheduler");
    results.push(["tests of the packed packages", runTests(scheduler, [STACK_TESTS])]);
    console.log(`\nNode.js ${process.version}\n${versions.join("\n")}\n`);
    for (const [title, hasPassed] of results) {
      if (hasPassed !== undefined) console.log(hasPassed ? "ok  " : "FAIL", title);
    }
    if (results.some(([, hasPassed]) => hasPassed === false)) process.exitCode = 1;
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
});

/** Installs all in `project`, and locks the libraries in `stacks`. Returns their versions. */
async function installNewest(project: string, stacks: string): Promise<readonly string[]> {
  const dependencies = newestRanges();
  const manifest = { name: "stacks", private: true, type: "module", dependencies };
  mkdirSync(stacks);
  writeFileSync(join(stacks, "package.json"), JSON.stringify(manifest));
  // The libraries need not accept each other's newest releases, which no user combines.
  const install = ["install", "--ignore-scripts", "--legacy-peer-deps", "--no-audit", "--no-fund"];
  await run(...npmCommand([...install, "--package-lock-only"]), { cwd: stacks, env });
  cpSync(stacks, project, { recursive: true });
  const tarballs = (await packAll(join(project, "packed"))).map(({ path }) => path);
  await run(...npmCommand([...install, ...tarballs]), { cwd: project, env });
  const versionOf = (name: string): string =>
    readManifest(join(project, "node_modules", name)).version;
  const versions = Object.keys(dependencies).map((name) => [name, versionOf(name)] as const);
  // `npm ls`, with which a test checks the peer ranges, takes a tag for an unmet dependency.
  const tagged = versions.filter(([name]) => dependencies[name] === "latest");
  const exact = { ...dependencies, ...Object.fromEntries(tagged) };
  writeFileSync(join(stacks, "package.json"), JSON.stringify({ ...manifest, dependencies: exact }));
  return versions.map((entry) => entry.join(" "));
}

/** Loads each entry with `import` and with `require`, and starts each command. */
async function importEntries(project: string): Promise<boolean> {
  const calls = publicWorkspaces().flatMap(({ manifest: { name } }) => {
    const folder = join(project, "node_modules", name);
    const { exports = {}, bin = {} } = readManifest(folder);
    const entries = Object.keys(exports)
      .filter((entry) => !/\*|\.json$/.test(entry))
      .map((entry) => JSON.stringify(name + entry.slice(1)));
    return [
      ...entries.flatMap((entry) =>
        [`import(${entry})`, `require(${entry})`].map((code) => ["--eval", code]),
      ),
      ...Object.values(bin).map((file) => [join(folder, file), "--help"]),
    ];
  });
  let hasPassed = true;
  for (const args of calls) {
    await run(process.execPath, args, { cwd: project, env }).catch((error: Error) => {
      console.error(error.message);
      hasPassed = false;
    });
  }
  console.log(`Tried ${calls.length} entries and commands.`);
  return hasPassed;
}

/** Copies the work tree and its builds. Its packages find the newest libraries first. */
function copyCheckout(checkout: string, project: string): void {
  const builds = allWorkspaces().map(({ folder }) => `${folder}/dist`);
  for (const path of [...listFiles(root), ...builds].filter((one) => existsSync(join(root, one)))) {
    cpSync(join(root, path), join(checkout, path), { recursive: true });
  }
  symlinkSync(join(root, "node_modules"), join(checkout, "node_modules"));
  for (const name of WORKSPACE_LIBRARIES) {
    const link = join(checkout, "packages/node_modules", name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(project, "node_modules", name), link);
  }
}

/** Runs those of a package's tests that the arguments select. Returns whether they all passed. */
function runTests(cwd: string, tests: readonly string[]): boolean | undefined {
  const isSelected = (path: string): boolean =>
    path.endsWith(".test.ts") &&
    tests.some((test) => path.startsWith(test)) &&
    (filters.length === 0 || filters.some((filter) => path.includes(filter)));
  const folder = cwd.slice(cwd.lastIndexOf("packages"));
  const files = (listFiles(root, folder) as string[])
    .map((path) => path.slice(folder.length + 1))
    .filter(isSelected);
  if (files.length === 0) return undefined;
  // Without the JSON reporter, the results of the main suites stay in .results.
  const vitest = [toolEntry("vitest"), "run", "--reporter=dot"];
  const withPostgres = [join(root, "apps/lab/dist/with-postgres.js"), process.execPath];
  const commands = {
    "test/": vitest,
    "system/": [...withPostgres, ...vitest, "--config", "vitest.system.config.ts"],
  };
  const results = Object.entries(commands).map(([kind, command]) => {
    const own = files.filter((path) => path.startsWith(kind));
    if (own.length === 0) return true;
    return (
      spawnSync(process.execPath, [...command, ...own], { cwd, env, stdio: "inherit" }).status === 0
    );
  });
  return results.every(Boolean);
}
