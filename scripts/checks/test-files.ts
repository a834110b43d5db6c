// `npm run check:test-files`: fails if a test file is in no suite, and so would never run.
// It asks Vitest, with each suite's configuration. `npm run test:all` runs all suites.
import { join, posix, relative, sep } from "node:path";
import { createVitest } from "vitest/node";
import { SUITES, type Suite, selectTests } from "../suites.ts";
import { isData, listFiles } from "./source-tree.mjs";

const root = process.cwd();

/** `npm run docs:check` runs the `.test.ts` files of this folder with Node.js's own runner. */
const MANUAL_TESTS = "docs/.vitepress/test";

const CONFIGS = { test: "vitest.config.ts", "test:system": "vitest.system.config.ts" };

const collected = new Set<string>();
for (const suite of Object.values(SUITES)) {
  for (const folder of selectTests(root, suite).folders) {
    for (const path of await collect(folder, suite)) collected.add(path);
  }
}

const files: readonly string[] = listFiles(root);
const orphans = files
  .filter((path) => /\.(test|spec)(-d)?\.[cm]?[jt]sx?$/.test(path) && !isData(path))
  .filter((path) => !(posix.dirname(path) === MANUAL_TESTS && path.endsWith(".test.ts")))
  .filter((path) => !collected.has(path));

for (const path of orphans) console.log(`${path} is in no test suite`);
if (orphans.length > 0) {
  console.log(
    "help: name it test/NAME.test.ts in a workspace with a test script, or system/NAME.test.ts " +
      "in one with a test:system script, and see that its Vitest configuration does not exclude it",
  );
  process.exitCode = 1;
}

async function collect(folder: string, { script, environment }: Suite): Promise<string[]> {
  process.env.MESH_SUITE = environment.MESH_SUITE ?? "";
  const options = { root: join(root, folder), config: CONFIGS[script], watch: false };
  // Vitest finds the files of a nested project from the working directory.
  process.chdir(options.root);
  const vitest = await createVitest("test", options);
  const found = await vitest.globTestSpecifications().finally(() => vitest.close());
  return found.map(({ moduleId }) => relative(root, moduleId).replaceAll(sep, "/"));
}
