// What the upgrade tests use of the library. `releases.ts` bundles it once for each release.
export { createScheduler } from "@mesh/scheduler";
export { readJob, runtimeOf, sendEvents } from "@mesh/scheduler/engine";
export { postgresStore } from "@mesh/scheduler/postgres";
export { sqliteStore } from "@mesh/scheduler/sqlite";
