import { quoteName } from "../../sql/base/builder.ts";
import type { WithLargeTable } from "../migrator/deferred.ts";
import type { PostgresMigration, PostgresMigrations } from "../migrator/script.ts";
import { revokeDefault } from "../routines/call-privileges.ts";
import { FUNCTIONS, PUBLIC_CALLS, routines, TRIGGER_TABLES } from "../routines/install.ts";
import { createTables } from "./001-create-tables.ts";
import { listsAndPauses } from "./002-lists-and-pauses.ts";
import { failedRuns } from "./003-failed-runs.ts";
import { queue } from "./004-queue.ts";
import { flowControl } from "./005-flow-control.ts";
import { jobCounts } from "./006-job-counts.ts";
import { jobData } from "./007-job-data.ts";
import { scheduleKeys } from "./008-schedule-keys.ts";
import { rollups } from "./009-rollups.ts";
import { deadlines } from "./010-deadlines.ts";
import { turns } from "./011-turns.ts";
import { sharedQueues } from "./012-shared-queues.ts";
import { requeued } from "./013-requeued.ts";
import { keys } from "./014-keys.ts";
import { waits } from "./015-waits.ts";
import { upkeep } from "./016-upkeep.ts";
import { lockOut, UNUSED_INDEXES } from "./017-lock-out.ts";
import { requests } from "./018-requests.ts";
import { requestLookups } from "./019-request-lookups.ts";
import { fence } from "./020-fence.ts";
import { runTurns } from "./021-run-turns.ts";
import { orderAndPatches } from "./022-order-and-patches.ts";
import { firstStart } from "./023-first-start.ts";
import { groupLimits } from "./024-group-limits.ts";
import { notifiesEnd } from "./025-notifies-end.ts";
import { declarations } from "./026-declarations.ts";

/**
 * Migration 6 without its initial count, which scans all Jobs. The deferred backfill of migration
 * 12 counts them instead.
 */
function jobCountsWithoutScan(schema: string): PostgresMigration {
  const released = jobCounts(schema);
  const statements = released.statements.filter((text) => !text.startsWith("insert into"));
  return { ...released, statements };
}

/** Migration 11 without the indexes that migration 17 drops. */
function turnsWithoutUnusedIndexes(schema: string): PostgresMigration {
  const released = turns(schema);
  const statements = released.statements.filter(
    (text) => !UNUSED_INDEXES.some((name) => text.startsWith(`create index ${name} `)),
  );
  return { ...released, statements };
}

/**
 * All migrations in order, as functions of the quoted schema. Only append to this list: the effect
 * of a released migration must never change.
 */
const MIGRATIONS = [
  createTables,
  listsAndPauses,
  failedRuns,
  queue,
  flowControl,
  jobCountsWithoutScan,
  jobData,
  scheduleKeys,
  rollups,
  deadlines,
  turnsWithoutUnusedIndexes,
  sharedQueues,
  requeued,
  keys,
  waits,
  upkeep,
  lockOut,
  requests,
  requestLookups,
  fence,
  runTurns,
  orderAndPatches,
  firstStart,
  groupLimits,
  notifiesEnd,
  declarations,
];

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

/**
 * The migrations for `schema`. The SQL functions and triggers are installed with the last one,
 * because they need the columns of all.
 */
function migrationsOf(schema: string): readonly PostgresMigration[] {
  return MIGRATIONS.map((migration, i) => ({
    ...migration(schema),
    ...(i === MIGRATIONS.length - 1 && {
      locks: [...new Set([...TRIGGER_TABLES, ...(migration(schema).locks ?? [])])],
      functions: [...FUNCTIONS, ...PUBLIC_CALLS],
      routines: routines(schema),
    }),
  }));
}

/** The migrations of the scheduler's tables in `schema`. */
export const schedulerMigrations = (schema: string): PostgresMigrations & WithLargeTable => ({
  schema,
  migrationsTable: "steps",
  lockKey: `mesh:${schema}`,
  lockOrder: LOCK_ORDER,
  largeTable: "jobs",
  migrations: migrationsOf(quoteName(schema)),
  repair: revokeDefault(quoteName(schema)),
  newer: {
    reason: `the schema ${schema} was written by a newer release of @mesh/scheduler`,
    help: "install that release, or a newer one, in every process",
  },
});
