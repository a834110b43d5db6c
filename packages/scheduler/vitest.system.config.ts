import { defineConfig, mergeConfig } from "vitest/config";
import { systemTestOptions } from "../../vitest.shared.ts";

/** Files that run one at a time. All others run in parallel, each on its own database. */
const SERIAL = [
  // Crashes the PostgreSQL server.
  "chaos",
  // A lease, timeout or debounce interval of a few seconds or less must not expire.
  "connections",
  "flow/{debounce,limits,scenarios}",
  "harmful-jobs",
  "migration-operations",
  "pools",
  "unreachable",
  // The result depends on how fast Jobs are processed.
  "plans",
  "processes",
  "queue",
  // Counts dead index entries, which another file's open transaction would keep visible.
  "exchange/retention",
].map((name) => `system/${name}.test.ts`);

const shared = systemTestOptions("scheduler");

const serial = {
  ...shared,
  test: { ...shared.test, name: "serial", include: SERIAL, sequence: { groupOrder: 1 } },
};

const parallel = mergeConfig(shared, {
  test: {
    name: "parallel",
    exclude: SERIAL,
    setupFiles: ["../../scripts/own-database.ts"],
    fileParallelism: true,
    maxWorkers: 2,
    sequence: { groupOrder: 2 },
  },
});

export default defineConfig({
  test: {
    reporters: ["default", "json"],
    outputFile: { json: ".results/system.json" },
    projects: [serial, parallel],
  },
});
