import { readdirSync } from "node:fs";
import { defineConfig, mergeConfig } from "vitest/config";
import { systemTestOptions } from "../config/vitest.ts";

/** Files that run one at a time. All others run in parallel, each on its own database. */
const SERIAL = [
  // Crashes the PostgreSQL server.
  "chaos",
  // A lease, timeout or debounce interval of a few seconds or less must not expire.
  "connections",
  "exchange/bursts",
  "failover",
  "flow/debounce",
  "flow/limits",
  "flow/scenarios",
  "harmful-jobs",
  "migration-locks",
  "migration-operations",
  "pools",
  "replication",
  "unreachable",
  // The result depends on how fast Jobs are processed.
  "plans",
  "processes",
  "queue",
  // Counts dead index entries, which another file's open transaction would keep visible.
  "exchange/retention",
  "exchange/pages",
].map((name) => `system/${name}.test.ts`);

/** Files whose result depends on the version of PostgreSQL. */
const VERSION_DEPENDENT = [
  // Store contracts
  /^system\/(postgres|clocked|dashboard|keys-and-sync|handler-law)\.|contract\./,
  // Query plans, triggers, session settings and request counts
  /^system\/(plans|queue|job-counts|connections|replication)\.|^system\/exchange\//,
  // Migrations
  /migration|^system\/released-store\./,
];

/** `MESH_SUITE` is `matrix` for only those files, and `rest` for all others. */
function isSelected(path: string): boolean {
  const suite = VERSION_DEPENDENT.some((part) => part.test(path)) ? "matrix" : "rest";
  return (process.env.MESH_SUITE || suite) === suite;
}

const files = readdirSync(new URL("system", import.meta.url), { recursive: true })
  .map((path) => `system/${path}`)
  .filter((path) => path.endsWith(".test.ts") && isSelected(path));

const shared = systemTestOptions("scheduler");

const project = (name: string, include: string[], options: object) =>
  mergeConfig({ ...shared, test: { ...shared.test, name, include } }, { test: options });

const serial = project(
  "serial",
  files.filter((path) => SERIAL.includes(path)),
  { sequence: { groupOrder: 1 } },
);

const parallel = project(
  "parallel",
  files.filter((path) => !SERIAL.includes(path)),
  {
    setupFiles: ["test/support/own-database.ts"],
    fileParallelism: true,
    maxWorkers: 2,
    sequence: { groupOrder: 2 },
  },
);

export default defineConfig({
  test: {
    reporters: ["default", "json"],
    outputFile: { json: ".results/system.json" },
    projects: [serial, parallel],
  },
});
