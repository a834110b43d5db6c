import type { Migration } from "../sql/migrate.ts";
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

/** Append only: a released migration never changes. */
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
];
