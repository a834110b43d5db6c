import { defineConfig, mergeConfig } from "vitest/config";
import { systemTestOptions } from "../config/vitest.ts";

/** The unit tests run here once more, on PostgreSQL; some are about files, or about no database. */
export default defineConfig(
  mergeConfig(systemTestOptions("fleet"), {
    test: {
      include: ["test/**/*.test.ts"],
      exclude: [
        "test/**/{auth,backup,cost,documented,start,atomic-decisions,whole-input}.test.ts",
        "test/schema-file.test.ts",
        "test/upgrade/released-data.test.ts",
      ],
      setupFiles: ["../scheduler/test/support/own-database.ts"],
      isolate: false,
      fileParallelism: true,
      // A third file keeps two cores busy while a test waits.
      maxWorkers: 3,
    },
  }),
);
