import { defineConfig, mergeConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { systemTestOptions } from "../config/vitest.ts";

/** Vitest starts small files last, but a small system test takes the longest. */
class SystemFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (/\/system\//.test(moduleId) ? 0 : 1);
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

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
      sequence: { sequencer: SystemFirst },
      isolate: false,
      fileParallelism: true,
      // A third file keeps two cores busy while a test waits.
      maxWorkers: 3,
    },
  }),
);
