// `npm test`: every check that needs no service. Exit code 0 only when all of them passed.
// With `--slow`, the test files that packages/config/vitest.ts lists as slow, and the checks
// that need every build or the tests' types.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { listWorkspaces } from "./checks/source-tree.mjs";
import {
  addCounts,
  closingLine,
  countResults,
  forgetResults,
  formatCounts,
  readResults,
  testedFolders,
} from "./results.mjs";
import { root, runSteps, tool } from "./steps.mjs";

const isSlow = process.argv.includes("--slow");
const suite = isSlow ? "slow" : "test";
process.env.MESH_SUITE = isSlow ? "slow" : "quick";

// A larger young generation also speeds up the compiler and the import check.
process.env.NODE_OPTIONS = `--max-semi-space-size=64 ${process.env.NODE_OPTIONS ?? ""}`;

const turbo = (task, ...filters) => [
  ...["run", task, "--continue=always", "--output-logs=errors-only", "--ui=stream"],
  ...["--concurrency=1", "--no-update-notifier", ...filters],
];

/** A test run that left no results was cut short, whatever its exit code. */
const haveResults = (folders) => ({
  isComplete: () => folders.every((folder) => readResults(root, folder, suite) !== undefined),
});

/** A step that tests these workspaces one after another, or takes their results from the cache. */
function testsOf(name, folders) {
  const filters = folders.map((folder) => `--filter=./${folder}`);
  return [`tests of ${name}`, tool("turbo"), turbo("test", ...filters), haveResults(folders)];
}

// Turborepo cannot be told which task to start first, so the largest suites are steps of their own.
const [scheduler, fleet, host, cli] = [
  ["packages/scheduler"],
  ["packages/fleet"],
  ["packages/host"],
  ["apps/cli"],
];
const core = ["cron", "jobs", "concurrency", "declaration"].map((name) => `packages/${name}`);
const others = listWorkspaces(root)
  .filter(({ manifest }) => manifest.scripts?.test !== undefined)
  .map(({ folder }) => folder)
  .filter((folder) => ![scheduler, fleet, host, cli, core].flat().includes(folder));

const everything = ["packages", "apps", "docs/examples"];
const sources = listWorkspaces(root)
  .map(({ folder }) => `${folder}/src`)
  .filter((folder) => existsSync(join(root, folder)));

const longestFirst = [
  testsOf("the scheduler", scheduler),
  testsOf("the core packages", core),
  testsOf("the other workspaces", others),
  isSlow
    ? ["types, with the tests", tool("turbo"), turbo("//#types")]
    : ["types of the sources", tool("turbo"), turbo("//#types:src")],
  testsOf("the fleet", fleet),
  testsOf("the CLI", cli),
  testsOf("the host", host),
  [
    "import boundaries",
    tool("depcruise"),
    ["--config", ".dependency-cruiser.cjs", ...(isSlow ? everything : sources)],
  ],
  ["tests of the scripts", tool("vitest"), ["run", "--root", "scripts"], haveResults(["scripts"])],
];

const quickChecks = [
  ["purity, style and manifests", process.execPath, ["scripts/check.mjs"]],
  ["lint and format", tool("biome"), ["check", "--error-on-warnings", "."]],
  ["claims", process.execPath, ["scripts/claims.mjs", "--check"]],
];

const folders = testedFolders(root);
for (const folder of folders) forgetResults(root, folder, suite);
// A third step keeps two cores busy while a test waits. The slow tests have deadlines in real time.
const outcomes = await (isSlow
  ? runSteps(longestFirst, 2)
  : runSteps([...longestFirst, ...quickChecks], 3));

console.log();
const counts = folders.map((folder) => {
  const tests = readResults(root, folder, suite);
  const count = countResults(tests ?? []);
  if (tests?.length > 0) console.log(`       ${folder.padEnd(34)}${formatCounts(count)}`);
  return count;
});
const passedSteps = outcomes.filter(Boolean).length;
const failedSteps = outcomes.length - passedSteps;
const tests = addCounts(counts);
if (tests.todo > 0) console.log(`\n${tests.todo} tests are marked todo`);

// A failed test also fails its step: the step counts only where no test speaks for it.
const failed = Math.max(tests.failed, failedSteps);
console.log(`\n${closingLine({ ...tests, passed: tests.passed + passedSteps, failed })}`);
process.exitCode = failed === 0 ? 0 : 1;
