import { defineConfig } from "vitest/config";
import { testOptions } from "../config/vitest.ts";

/**
 * The quick suite loads the sources and one SQLite driver once for all files. With a process for
 * each file, the files that import no driver test `node:sqlite` where Node.js has it.
 */
const isolate = process.env.MESH_SUITE !== "quick";
const setupFiles = isolate ? [] : ["test/support/load-driver.ts"];
// Tests use `vi.resetModules`, and virtual time would pass during each native `import()`.
const options = testOptions("scheduler", { setupFiles, needsVite: true });

export default defineConfig({ ...options, test: { ...options.test, isolate } });
