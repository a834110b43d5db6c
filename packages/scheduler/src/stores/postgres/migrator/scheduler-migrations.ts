import { quoteName } from "../../sql/base/builder.ts";
import { revokeDefault } from "../routines/call-privileges.ts";
import { routines } from "../routines/install.ts";
import { schemaStatements } from "../schema/schema.ts";
import { UPGRADES } from "../upgrades/list.ts";
import type { WithLargeTables } from "./deferred.ts";
import type { PostgresMigrations } from "./script.ts";

export { OLDER_WORKER, STOP_OLDER_WORKERS } from "../upgrades/001-019/014-keys.ts";

/**
 * The order in which an upgrade first tries to lock tables: see `lockTables`. It follows the
 * running code, to avoid deadlocks. A scheduling decision locks `schedules` before `jobs`, and a
 * claim locks `handlers`, `jobs`, `work_pauses` and then `turns`.
 */
const LOCK_ORDER: readonly string[] = [
  "schedules",
  "pauses",
  "handlers",
  "jobs",
  "job_view",
  "work_pauses",
  "group_limits",
  "job_counts",
  "turns",
  "rate_starts",
  "workers",
  "key_locks",
  "dependencies",
  "job_data",
  "notices",
  "requests",
  "ledger",
  "decisions",
  "rollups",
  "sweeps",
  "shared_settings",
];

/** The migrations of the scheduler's tables in `schema`. */
export const schedulerMigrations = (schema: string): PostgresMigrations & WithLargeTables => ({
  schema,
  migrationsTable: "steps",
  lockKey: `mesh:${schema}`,
  lockOrder: LOCK_ORDER,
  largeTables: ["jobs", "job_data"],
  newTables: schemaStatements(quoteName(schema)),
  migrations: UPGRADES.map((upgrade) => upgrade(quoteName(schema))),
  routines: routines(quoteName(schema)),
  repair: revokeDefault(quoteName(schema)),
  newer: {
    reason: `the schema ${schema} was written by a newer release of @mesh/scheduler`,
    help: "install that release, or a newer one, in every process",
  },
});
