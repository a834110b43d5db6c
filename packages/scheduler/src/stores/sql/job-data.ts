import { byKeyText, type JobKey, type JobRecord, keyText } from "../../model/records.ts";
import type { Exec, Row } from "../database.ts";
import type { Edge, JobDataEntry, JobDataStore } from "../job-data.ts";
import { HAS_NOTICES, mayAddNotice, notificationsOf } from "../notifications.ts";
import { select } from "./builder.ts";
import type { JobDriver, SqlDatabase } from "./dialect.ts";
import { entryValues, SPENT_EDGE } from "./job-data-statements.ts";
import { JOB_KEY, keyRows } from "./job-rows.ts";
import { jobStatements } from "./job-statements.ts";
import { removeWithin, writeAndWake } from "./jobs.ts";

/**
 * The name of the lock for the background pass over dependencies. It cannot collide with a
 * handler's claim lock, because no handler has an empty name.
 */
const DEPENDENCY_LOCK = "";
/** The most dependency edges that one statement of the background pass changes. */
const EDGES = 2_000;

type ProgressRow = JobKey & Pick<JobRecord, "createdAt"> & Pick<JobDataEntry, "value">;

/** Steps, reports and dependencies on a SQL database. */
export function sqlJobData(database: SqlDatabase, driver: JobDriver): JobDataStore {
  const { exec } = database;
  const ofJobs = jobStatements(database);
  const sql = ofJobs.data;
  const byKeys = <T>(text: string, keys: readonly JobKey[]) =>
    select<T>(exec, text, [keyRows(keys)]);
  const hasEdges = async () => (await exec(sql.anyEdge, []))[0]?.namespace !== null;
  return {
    read: ({ namespace, id, createdAt }, kind) =>
      select<JobDataEntry>(exec, sql.read, [namespace, id, createdAt, kind ?? ""]),
    async progress(jobs) {
      if (jobs.length === 0) return new Map();
      const valuesOf = (field: keyof JobKey): string =>
        JSON.stringify([...new Set(jobs.map((job) => job[field]))]);
      const rows = await select<ProgressRow>(exec, sql.progress, [
        valuesOf("namespace"),
        valuesOf("id"),
      ]);
      const wanted = byKeyText(jobs);
      const own = rows.filter((row) => wanted.get(keyText(row))?.createdAt === row.createdAt);
      return new Map(own.map((row) => [keyText(row), row.value]));
    },
    values: (keys) => byKeys(sql.values, keys),
    failedChildren: (keys) => byKeys(sql.failedChildren, keys),
    writeStep: async (job, entry) =>
      (await exec(sql.writeStep, entryValues(job, entry))).length > 0,
    writeReport: async (job, entry) => void (await exec(sql.writeReport, entryValues(job, entry))),
    async saveWithin(transaction, change) {
      const own = database.within(transaction);
      await driver.checkOpen(transaction);
      let mayFreeOthers = mayAddNotice(change);
      const onAwaited = (): void => {
        mayFreeOthers = true;
      };
      const written = await (change.next === undefined
        ? removeWithin({ database, driver, sql: ofJobs, transaction }, [change])
        : writeAndWake(database, own, ofJobs, [change], onAwaited));
      if (written.length === 0) return false;
      for (const topic of notificationsOf([change])) {
        await database.notify(topic, own, [change.before.work]);
      }
      if (mayFreeOthers) await database.notify("jobs", own, [HAS_NOTICES]);
      return true;
    },
    unfinished: (keys) => byKeys(sql.unfinished, keys),
    dependencies: (jobs) => byKeys(sql.dependencies, jobs),
    dependents: async (jobs, limit) =>
      (await hasEdges()) ? select<Edge>(exec, sql.dependents, [keyRows(jobs), limit]) : [],
    async settle(limit) {
      const [{ edge, notice } = {}] = await exec(sql.findWork, []);
      const hasNotices = notice !== null;
      if (edge === null)
        return hasNotices ? { settled: [], hasMore: false, hasNotices } : undefined;
      return database.transact(async (send) => {
        if ((await driver.tryLock?.(send, DEPENDENCY_LOCK)) === false)
          return { settled: [], hasMore: true };
        const on = async (
          text: string,
          jobs: readonly Row[],
          ...values: unknown[]
        ): ReturnType<Exec> =>
          jobs.length === 0 ? [] : send(text, [{ columns: JOB_KEY, items: jobs }, ...values]);
        const awaited = await send(sql.newlyAwaited, [limit]);
        const marked = await on(sql.markAwaited, awaited);
        const watched = await on(sql.advance, marked, "new", EDGES, "watched");
        await on(
          sql.advance,
          awaited.filter(({ status }) => status === null),
          "new",
          EDGES,
          "expired",
        );
        const ended = await send(sql.takeEnded, [limit]);
        let hasMore = watched.length > 0;
        for (const [status, jobs] of Map.groupBy(ended, (job) => job.status as string)) {
          const changed = await on(sql.advance, jobs, "watched", EDGES, status);
          hasMore ||= changed.length >= EDGES;
        }
        await on(sql.keepAwaited, ended);
        // Delete the succeeded edges of Jobs that wait for more. Otherwise each success would make
        // the caller of `settle` read all edges of the blocked Job.
        await send(sql.forgetPartial, [EDGES]);
        const settled = await select<Edge>(send, sql.settled, [limit]);
        return { settled, hasMore: hasMore || ended.length === limit, hasNotices };
      });
    },
    forget: async (items) => void (await exec(sql.forget, [{ columns: SPENT_EDGE, items }])),
  };
}
