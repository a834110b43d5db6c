// What the upgrade tests use of the library. `releases.ts` bundles it once for each release.
export { createScheduler } from "@mesh/scheduler";
// Older releases lack some of its exports.
export * from "@mesh/scheduler/postgres";
export { sqliteStore } from "@mesh/scheduler/sqlite";
