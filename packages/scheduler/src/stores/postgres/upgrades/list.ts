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
import { lockOut } from "./017-lock-out.ts";
import { requests } from "./018-requests.ts";
import { requestLookups } from "./019-request-lookups.ts";
import { fence } from "./020-fence.ts";
import { runTurns } from "./021-run-turns.ts";
import { orderAndPatches } from "./022-order-and-patches.ts";
import { firstStart } from "./023-first-start.ts";
import { groupLimits } from "./024-group-limits.ts";
import { notifiesEnd } from "./025-notifies-end.ts";
import { declarations } from "./026-declarations.ts";
import { notesAndCleanup } from "./027-notes-and-cleanup.ts";
import type { PostgresMigration } from "./upgrade.ts";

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
];
