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
import { countsAndRequeued } from "./013-counts-and-requeued.ts";
import { waits } from "./014-waits.ts";
import { upkeep } from "./015-upkeep.ts";
import { lockOut } from "./016-lock-out.ts";
import { runTurns } from "./017-run-turns.ts";
import { orderAndPatches } from "./018-order-and-patches.ts";
import { firstStart } from "./019-first-start.ts";
import { groupLimits } from "./020-group-limits.ts";
import { declarations } from "./021-declarations.ts";
import { notesAndCleanup } from "./022-notes-and-cleanup.ts";
import { jobDataIndexes } from "./023-job-data-indexes.ts";
import type { CompatibleMigration, Migration } from "./upgrade.ts";

/**
 * The migrations that are recorded as rows of `mesh_steps`. Only append to this list: a released
 * one never changes.
 */
export const MIGRATIONS: readonly Migration[] = [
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
  sharedQueues,
  countsAndRequeued,
  lockOut,
  runTurns,
  orderAndPatches,
  firstStart,
  groupLimits,
  declarations,
  notesAndCleanup,
  jobDataIndexes,
];

/** The migrations that record no step. They run before `lockOut`, as a part of its step. */
export const COMPATIBLE_MIGRATIONS: readonly CompatibleMigration[] = [waits, upkeep];
