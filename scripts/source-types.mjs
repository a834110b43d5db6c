// `npm run types:src`: type-checks the sources; with `--tests`, as in `npm run types`, the tests
// too. Each project is checked through a temporary configuration that selects its files.
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { toolEntry } from "./child-process.mjs";

/** The sources of each project that also includes tests. */
const projects = {
  "packages/config/tsconfig.pure.json": undefined,
  "packages/dashboard/tsconfig.json": ["packages/dashboard/src"],
  "tsconfig.json": ["packages", "apps", "docs/examples"].map((top) => `${top}/*/src/**/*.ts`),
  "scripts/tsconfig.json": [
    "scripts/*.ts",
    "scripts/release*/**/*",
    "scripts/checks/*.ts",
    "scripts/newest/*.ts",
  ],
};

const tsc = toolEntry("@typescript/native", "tsc");
const absolute = (paths) => paths?.map((path) => resolve(path));
const compilerOptions = { incremental: false, tsBuildInfoFile: null };

mkdirSync(".turbo", { recursive: true });
const folder = mkdtempSync(".turbo/source-types-");
const config = join(folder, "tsconfig.json");

// Projects share files, so the same diagnostic can come from several of them.
const diagnostics = new Set();
for (const [project, sources] of Object.entries(projects)) {
  const include = process.argv.includes("--tests") ? undefined : absolute(sources);
  writeFileSync(config, JSON.stringify({ extends: resolve(project), compilerOptions, include }));
  // Parallel checkers repeat each other's work, and other steps use the other cores.
  const args = ["--project", config, "--singleThreaded", "--pretty", "false"];
  const { status, stdout, error } = spawnSync(process.execPath, [tsc, ...args], {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
  if (status !== 0) process.exitCode = 1;
  for (const text of (error?.message ?? stdout).split(/^(?=\S)/m)) diagnostics.add(text);
}
rmSync(folder, { recursive: true });
process.stdout.write([...diagnostics].join(""));
