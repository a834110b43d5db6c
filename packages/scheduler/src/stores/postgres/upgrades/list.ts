import { createTables } from "./001-019/001-create-tables.ts";
import { listsAndPauses } from "./001-019/002-lists-and-pauses.ts";
import { failedRuns } from "./001-019/003-failed-runs.ts";
import { queue } from "./001-019/004-queue.ts";
import { flowControl } from "./001-019/005-flow-control.ts";
import { jobCounts } from "./001-019/006-job-counts.ts";
import { jobData } from "./001-019/007-job-data.ts";
import { scheduleKeys } from "./001-019/008-schedule-keys.ts";
import { rollups } from "./001-019/009-rollups.ts";
import { deadlines } from "./001-019/010-deadlines.ts";
import { turns } from "./001-019/011-turns.ts";
import { sharedQueues } from "./001-019/012-shared-queues.ts";
import { requeued } from "./001-019/013-requeued.ts";
import { keys } from "./001-019/014-keys.ts";
import { waits } from "./001-019/015-waits.ts";
import { upkeep } from "./001-019/016-upkeep.ts";
import { lockOut } from "./001-019/017-lock-out.ts";
import { requests } from "./001-019/018-requests.ts";
import { requestLookups } from "./001-019/019-request-lookups.ts";
import { fence } from "./020-fence.ts";
import { runTurns } from "./021-run-turns.ts";
import { orderAndPatches } from "./022-order-and-patches.ts";
import { firstStart } from "./023-first-start.ts";
import { groupLimits } from "./024-group-limits.ts";
import { notifiesEnd } from "./025-notifies-end.ts";
import { declarations } from "./026-declarations.ts";
import { notesAndCleanup } from "./027-notes-and-cleanup.ts";
import { jobDataIndexes } from "./028-job-data-indexes.ts";
import type { PostgresMigration } from "./base/upgrade.ts";

/**
 * The migrations that bring older tables up to date, as functions of the quoted schema. Only append
 * to this list: the effect of a released migration must never change.
 */
export const UPGRADES: readonly ((schema: string) => PostgresMigration)[] = [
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
  notesAndCleanup,
  jobDataIndexes,
];
