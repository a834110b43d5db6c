import type { PostgresMigrations } from "./migration-sql.ts";
import { createTables } from "./migrations/001-create-tables.ts";
import { listsAndPauses } from "./migrations/002-lists-and-pauses.ts";
import { failedRuns } from "./migrations/003-failed-runs.ts";
import { queue } from "./migrations/004-queue.ts";
import { flowControl } from "./migrations/005-flow-control.ts";
import { jobCounts } from "./migrations/006-job-counts.ts";
import { jobData } from "./migrations/007-job-data.ts";
import { scheduleKeys } from "./migrations/008-schedule-keys.ts";
import { rollups } from "./migrations/009-rollups.ts";
import { deadlines } from "./migrations/010-deadlines.ts";
import { turns } from "./migrations/011-turns.ts";
import { quote } from "./names.ts";

/** Append only: a released migration never changes. Each is given the quoted schema name. */
const MIGRATIONS = [
  createTables,
  listsAndPauses,
  failedRuns,
  queue,
  flowControl,
  jobCounts,
  jobData,
  scheduleKeys,
  rollups,
  deadlines,
  turns,
];

/** The migrations of the scheduler's tables in `schema`. */
export const schedulerMigrations = (schema: string): PostgresMigrations => ({
  schema,
  stepsTable: "steps",
  lockKey: `mesh:${schema}`,
  migrations: MIGRATIONS.map((migration) => migration(quote(schema))),
  newer: {
    reason: `the schema ${schema} was written by a newer release of @mesh/scheduler`,
    help: "install that release, or a newer one, in every process",
  },
});
