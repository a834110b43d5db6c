import { defineConfig } from "vitest/config";
import { testOptions } from "../config/vitest.ts";

const options = testOptions("scheduler");

/**
 * The quick suite loads the sources and one SQLite driver once for all files. With a process for
 * each file, the files that import no driver test `node:sqlite` where Node.js has it.
 */
const isolate = process.env.MESH_SUITE !== "quick";
const setupFiles = [
  "../config/vitest-seed.ts",
  ...(isolate ? [] : ["test/support/load-driver.ts"]),
];

export default defineConfig({ ...options, test: { ...options.test, isolate, setupFiles } });
