import { defineConfig } from "vitest/config";
import { systemTestOptions } from "../../vitest.shared.ts";

const options = systemTestOptions("fleet");

/** The unit tests run here once more, on PostgreSQL; some are about files, or about no database. */
export default defineConfig({
  ...options,
  test: {
    ...options.test,
    include: ["system/**/*.test.ts", "test/**/*.test.ts"],
    exclude: ["test/**/{auth,backup,cost,documented,start,atomic-decisions,whole-input}.test.ts"],
  },
});
