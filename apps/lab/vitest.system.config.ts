import { defineConfig, mergeConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { systemTestOptions } from "../../vitest.shared.ts";

/** Files that wait for two minutes or more. Started last, they would leave the machine idle. */
const LONG_WAITS = ["recurring-module", "database-outage", "offline-host", "supersede"];

class LongWaitsFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number =>
      LONG_WAITS.some((name) => moduleId.endsWith(`/${name}.test.ts`)) ? 0 : 1;
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

/** Scenarios wait for minutes to begin; they do so side by side, each with a server of its own. */
const sideBySide = {
  test: { fileParallelism: true, maxWorkers: 6, sequence: { sequencer: LongWaitsFirst } },
};

export default defineConfig(mergeConfig(systemTestOptions("lab"), sideBySide));
