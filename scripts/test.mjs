// `npm test`: every check that needs no service. Exit code 0 only when all of them passed.
// With `--slow`, only the test files that packages/config/vitest.ts lists as slow.
import {
  addCounts,
  closingLine,
  countResults,
  forgetResults,
  formatCounts,
  readResults,
  testedFolders,
} from "./results.mjs";
import { root, step, tool } from "./steps.mjs";

const turbo = (task) => [
  ...["run", task, "--continue=always", "--output-logs=errors-only", "--ui=stream"],
  ...["--concurrency=2", "--no-update-notifier"],
];

const checks = [
  ["types", tool("turbo"), turbo("//#types")],
  ["types of the scripts", tool("tsc"), ["-p", "scripts"]],
  ["lint and format", tool("biome"), ["check", "--error-on-warnings", "."]],
  [
    "import boundaries",
    tool("depcruise"),
    ["--config", ".dependency-cruiser.cjs", "packages", "apps", "docs/examples"],
  ],
  ["purity of packages", process.execPath, ["scripts/check.mjs", "purity"]],
  ["file names and style", process.execPath, ["scripts/check.mjs", "tidy"]],
  ["versions and declared imports", process.execPath, ["scripts/check.mjs", "manifests"]],
  ["claims", process.execPath, ["scripts/claims.mjs", "--check"]],
];

const isSlow = process.argv.includes("--slow");
const suite = isSlow ? "slow" : "test";
process.env.MESH_SUITE = isSlow ? "slow" : "quick";
// Only slow tests read the built declarations, which take most of a build.
if (!isSlow) process.env.MESH_BUILD = "run";

const outcomes = [];
async function runChecks() {
  while (checks.length > 0) outcomes.push(await step(...checks.shift()));
}
if (!isSlow) {
  console.log("Checks");
  await Promise.all([runChecks(), runChecks()]);
}

console.log("\nTests");
const folders = testedFolders(root);
for (const folder of folders) forgetResults(root, folder, suite);
outcomes.push(await step("scripts", tool("vitest"), ["run", "--root", "scripts"]));
outcomes.push(await step("workspaces", tool("turbo"), turbo("test")));

const counts = folders.map((folder) => {
  const tests = readResults(root, folder, suite);
  const count = countResults(tests ?? []);
  if (tests?.length > 0) console.log(`       ${folder.padEnd(34)}${formatCounts(count)}`);
  return count;
});
const checked = { passed: outcomes.filter(({ passed }) => passed).length };
const failedSteps = outcomes.length - checked.passed;
const tests = addCounts(counts);
if (tests.todo > 0) console.log(`\n${tests.todo} tests are marked todo`);

// A failed test also fails its step: the step counts only where no test speaks for it.
const failed = Math.max(tests.failed, failedSteps);
console.log(`\n${closingLine({ ...tests, passed: tests.passed + checked.passed, failed })}`);
process.exitCode = failedSteps === 0 && tests.failed === 0 ? 0 : 1;
