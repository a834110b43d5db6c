// `npm run check:test-files`: fails if a test file is in no suite, and so would never run, if
// `npm test` leaves out a property of a pure package, or if the list of files that `.ci/run` leaves
// out breaks a rule. `npm run test:all` runs all suites.
import { posix } from "node:path";
import { findListProblems, NIGHTLY_ONLY, PURE_PROPERTY, readNightlyOnly } from "../nightly-only.ts";
import { filesOfSuite } from "../suite-files.ts";
import { SUITES, type Suite, selectTests } from "../suites.ts";
import { isData, listFiles } from "./source-tree.mjs";

const root = process.cwd();

/** `npm run docs:check` runs the `.test.ts` files of this folder with Node.js's own runner. */
const MANUAL_TESTS = "docs/.vitepress/test";

const filesOf = (suite: Suite): Promise<readonly string[]> =>
  filesOfSuite(root, suite, selectTests(root, suite).folders);

const quick = await filesOf(SUITES.quick);
const excludable = [...(await filesOf(SUITES.slow)), ...(await filesOf(SUITES.system))];

const files: readonly string[] = listFiles(root);
const all = files.filter((path) => /\.(test|spec)(-d)?\.[cm]?[jt]sx?$/.test(path) && !isData(path));
const orphans = all
  .filter((path) => !(posix.dirname(path) === MANUAL_TESTS && path.endsWith(".test.ts")))
  .filter((path) => !quick.includes(path) && !excludable.includes(path));

for (const path of orphans) console.log(`${path} is in no test suite`);
if (orphans.length > 0) {
  console.log(
    "help: name it test/NAME.test.ts in a workspace with a test script, or system/NAME.test.ts " +
      "in one with a test:system script, and see that its Vitest configuration does not exclude it",
  );
}

const leftOut = all.filter((path) => PURE_PROPERTY.test(path) && !quick.includes(path));
for (const path of leftOut) console.log(`${path} is left out of npm test`);
if (leftOut.length > 0) {
  console.log("help: remove it from SLOW in packages/config/vitest.ts, and lower its numRuns");
}

const problems = findListProblems(readNightlyOnly(root), { all, excludable });
for (const problem of problems) console.log(`${NIGHTLY_ONLY}: ${problem}`);
process.exitCode = orphans.length + leftOut.length + problems.length > 0 ? 1 : 0;
