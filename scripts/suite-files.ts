// Which test files a suite has. Vitest answers that, with each workspace's configuration.
import { join, relative, sep } from "node:path";
import { createVitest } from "vitest/node";
import type { Suite } from "./suites.ts";

const CONFIGS = { test: "vitest.config.ts", "test:system": "vitest.system.config.ts" };

/** The paths, from `root`, of the suite's files in these folders. */
export async function filesOfSuite(
  root: string,
  suite: Suite,
  folders: readonly string[],
): Promise<readonly string[]> {
  const [directory, suiteName] = [process.cwd(), process.env.MESH_SUITE ?? ""];
  const files: string[] = [];
  process.env.MESH_SUITE = suite.environment.MESH_SUITE ?? "";
  try {
    for (const folder of folders) {
      const options = { root: join(root, folder), config: CONFIGS[suite.script], watch: false };
      // Vitest finds the files of a nested project from the working directory.
      process.chdir(options.root);
      const vitest = await createVitest("test", options);
      const found = await vitest.globTestSpecifications().finally(() => vitest.close());
      files.push(...found.map(({ moduleId }) => relative(root, moduleId).replaceAll(sep, "/")));
    }
  } finally {
    process.chdir(directory);
    process.env.MESH_SUITE = suiteName;
  }
  return files;
}
