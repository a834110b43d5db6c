import type { JobKey } from "../../model/records.ts";
import { INTERNAL, type InternalStore } from "../internal.ts";
import type { Store } from "../store.ts";
import { assignmentMethods } from "./assignments.ts";
import { select } from "./builder.ts";
import { clockRecovery, watchedClock } from "./clock-recovery.ts";
import type { JobDriver, SqlDatabase } from "./dialect.ts";
import { failureGroupMethods } from "./failure-groups.ts";
import { sqlFlow, sqlPauses } from "./flow.ts";
import { sqlJobData, sqlProgress } from "./job-data.ts";
import { jobDataStatements } from "./job-data-statements.ts";
import { keyRows } from "./job-rows.ts";
import { jobMethods } from "./jobs.ts";
import { largeSizesReader } from "./large-jobs.ts";
import { dueSchedulesReader, listMethods } from "./lists.ts";
import { sqlManage } from "./manage.ts";
import { refusedJobsReader, sqlMonitor } from "./monitor.ts";
import { retentionMethods } from "./retention.ts";
import { pauseMethods, scheduleMethods, scheduleSyncCalls } from "./schedules.ts";
import { sqlSweeps } from "./sweeps.ts";
import { sqlWaits } from "./waits.ts";

/** Builds a `Store` on a SQL database. Several schedulers of one process can share it. */
export function sqlStore(given: SqlDatabase, driver: JobDriver): Store {
  const clock = watchedClock(given.now);
  const { now } = clock;
  const database: SqlDatabase = { ...given, now };
  let users = 0;
  let opened: Promise<void> | undefined;
  let closed: Promise<void> = Promise.resolve();
  let isOpen = false;
  const close = async (): Promise<void> => {
    users -= 1;
    if (users > 0) return;
    opened = undefined;
    isOpen = false;
    closed = database.close();
    await closed;
  };
  const flow = sqlFlow(database, driver);
  const jobs = jobMethods(database, driver);
  const plainData = sqlJobData(database, driver);
  const jobData = driver.adaptJobData?.(plainData) ?? plainData;
  const { locked, latestRuns } = jobDataStatements(database);
  const { waits, internal: internalWaits } = sqlWaits(database, driver, jobs.loadJobs);
  const internal: InternalStore = {
    waits: internalWaits,
    pauses: sqlPauses(database, flow),
    listRefused: refusedJobsReader(database),
    dueSchedules: dueSchedulesReader(database),
    lockedJobs: database.isShared
      ? (keys) => select<JobKey>(database.run, locked, [keyRows(keys)])
      : undefined,
    largeSizes: largeSizesReader(database),
    progress: sqlProgress(database, jobData),
    requests: driver.requests,
    sweeps: sqlSweeps(database),
    latestRuns: (keys) => select<JobKey>(database.run, latestRuns, [keyRows(keys)]),
    ...failureGroupMethods(database),
  };
  const store: Store = {
    database,
    async open() {
      users += 1;
      // Discard any clock step seen so far: until it is open, a database may report this machine's
      // time instead of its own.
      opened ??= closed.then(database.open).then(() => void clock.takeStepMs());
      await opened.catch(async (error: unknown) => {
        await close();
        throw error;
      });
      isOpen = true;
    },
    async openWithin(transaction) {
      if (!isOpen) await database.openWithin(transaction);
    },
    close,
    now,
    onNews: database.onNews,
    writers: database.writers,
    ...jobs,
    flow,
    waits,
    jobData,
    ...assignmentMethods(database),
    ...retentionMethods(database, driver.deleteExpired, jobs.saveJobs),
    ...scheduleMethods(database, driver),
    monitor: sqlMonitor(database),
    manage: sqlManage(database),
    ...scheduleSyncCalls(database),
    ...listMethods(database),
    ...pauseMethods(database),
    ...clockRecovery(database, clock, jobs),
  };
  return Object.assign(store, { [INTERNAL]: internal });
}
