import type { Instant } from "@mesh/input";
import type { Store } from "../store.ts";
import { assignmentMethods } from "./assignments.ts";
import type { Database } from "./database.ts";
import { sqlFlow } from "./flow.ts";
import { sqlJobData } from "./job-data.ts";
import { type JobDriver, jobMethods } from "./jobs.ts";
import { listMethods } from "./lists.ts";
import { sqlManage } from "./manage.ts";
import { sqlMonitor } from "./monitor.ts";
import { pauseMethods } from "./pauses.ts";
import { retentionMethods } from "./retention.ts";
import { scheduleSyncCalls } from "./schedule-sync.ts";
import { futureTimestampCheck, scheduleMethods } from "./schedules.ts";

/** The store over a database that speaks SQL. Several schedulers of one process can share it. */
export function sqlStore(given: Database, driver: JobDriver): Store {
  const { now, wentBack } = watchedClock(given.now);
  const database: Database = { ...given, now };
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
  const schedules = scheduleMethods(database);
  const hasFutureTimestamps = futureTimestampCheck(database);
  /** What a wrong clock has put off is still to be woken. */
  let isAhead = false;
  return {
    database,
    async open() {
      users += 1;
      opened ??= closed.then(database.open);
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
    onWarning: (listener) => database.onWarning?.(listener) ?? (() => undefined),
    writers: database.writers,
    ...jobs,
    flow,
    jobData: sqlJobData(database, driver),
    ...assignmentMethods(database),
    ...retentionMethods(database, driver.deleteExpired, jobs.saveJobs),
    ...schedules,
    monitor: sqlMonitor(database),
    manage: sqlManage(database),
    ...scheduleSyncCalls(database),
    ...listMethods(database),
    ...pauseMethods(database),
    async wakeAhead() {
      isAhead = wentBack() || isAhead;
      if (!isAhead && !(await hasFutureTimestamps())) return;
      await schedules.wakeAhead();
      isAhead = false;
    },
  };
}

const STEP_MS = 1_000;

/** A clock that remembers whether it was ahead; at first nobody knows. */
function watchedClock(read: () => Instant) {
  let latest = Number.POSITIVE_INFINITY;
  return {
    now(): Instant {
      const at = read();
      if (at > latest) latest = at;
      return at;
    },
    wentBack(): boolean {
      const at = read();
      const isBack = at < latest - STEP_MS;
      latest = at;
      return isBack;
    },
  };
}
