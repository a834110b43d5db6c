import { performance } from "node:perf_hooks";
import { inNeutralContext } from "../../model/neutral-context.ts";
import type { JobRecord } from "../../model/records.ts";
import type { Row } from "../database.ts";
import { worksOf } from "../notifications.ts";
import type { JobDriver, SqlDatabase } from "../sql/dialect.ts";
import { isFresh } from "../sql/job-rows.ts";
import { jobStatements } from "../sql/job-statements.ts";
import { insertRows } from "../sql/jobs.ts";
import { selectText, within } from "./transaction.ts";
import { clearTimer, setTimer } from "./waiting.ts";

// Commits that contain a NOTIFY pass one server-wide lock in turn. So only the first transaction
// after a quiet period notifies, which lets a script enqueue and exit. For the others the store
// watches for the end of the transaction, and then notifies on a connection of its own.

const QUIET_MS = 250;
const MIN_POLL_MS = 2;
/** The interval while new transactions keep arriving. */
const BUSY_POLL_MS = 25;
const MAX_POLL_MS = 250;
/** Beyond this, as during an outage, workers find the Jobs at their next poll. */
const MAX_WATCHED = 10_000;

const CURRENT_XID = "select pg_current_xact_id()::text";
/** $1 is an array of transaction ids. */
const STILL_OPEN = `select id::text from unnest($1::xid8[]) id
  where not pg_visible_in_snapshot(id, pg_current_snapshot())`;

export interface CallerEnqueue extends Pick<JobDriver, "insertWithin" | "notifyAfter"> {
  /** Stops watching, after a last notification if one may be due. */
  close(): Promise<void>;
}

/** Enqueues in transactions of the caller. */
export function callerEnqueue(database: SqlDatabase): CallerEnqueue {
  const watcher = commitWatcher(database);
  const insertMany = `${jobStatements(database).insert}, pg_current_xact_id()::text as xid`;
  /** The caller's connection plans every statement anew, so the common case is kept minimal. */
  const insertOne = `insert into ${database.table("jobs")} (
      namespace, id, version, work, status, spec, run, created_at, due_at, wake_at)
    values ($1, $2, 1, $3, 'pending', $4, $5, $6, $7, $8)
    on conflict do nothing
    returning pg_current_xact_id()::text`;
  const insert = async (
    transaction: unknown,
    jobs: readonly JobRecord[],
  ): Promise<readonly Row[]> => {
    const [job] = jobs;
    if (job === undefined || jobs.length > 1 || !isFresh(job)) {
      return within(transaction)(insertMany, [insertRows(jobs)]);
    }
    const { namespace, id, work, spec, run = null, createdAt, dueAt = null, wakeAt = null } = job;
    const values = [namespace, id, work, spec, run, createdAt, dueAt, wakeAt];
    const xid = await selectText(transaction, insertOne, values);
    return xid === undefined ? [] : [{ namespace, id, xid }];
  };
  let lastAt = -Infinity;
  const notifyAfter = async (
    transaction: unknown,
    works: readonly string[],
    xid?: string,
  ): Promise<void> => {
    const wasQuiet = performance.now() - lastAt > QUIET_MS;
    lastAt = performance.now();
    if (wasQuiet) await database.notify("jobs", within(transaction), works);
    else watcher.add(xid ?? ((await selectText(transaction, CURRENT_XID, [])) as string), works);
  };
  return {
    async insertWithin(transaction, jobs) {
      const added = await insert(transaction, jobs);
      if (added[0] !== undefined)
        await notifyAfter(transaction, worksOf(jobs), added[0].xid as string);
      return added;
    },
    notifyAfter,
    close: watcher.close,
  };
}

/** Notifies workers when transactions end. After a rollback they merely find nothing. */
function commitWatcher(database: SqlDatabase): {
  add(xid: string, works: readonly string[]): void;
  close(): Promise<void>;
} {
  /** The handlers that each open transaction has enqueued for. */
  const open = new Map<string, ReadonlySet<string>>();
  let timer: ReturnType<typeof setTimer> | undefined;
  let isPolling = false;
  let delayMs = MIN_POLL_MS;
  let addedAt = 0;
  const schedule = (ms: number): void => {
    clearTimer(timer);
    delayMs = ms;
    timer = inNeutralContext(() => setTimer(() => void poll(), ms).unref());
  };
  const poll = async (): Promise<void> => {
    const xids = [...open.keys()];
    isPolling = true;
    const rows = await database.run(STILL_OPEN, [`{${xids}}`]).catch(() => undefined);
    isPolling = false;
    const stillOpen = new Set(rows?.map(({ id }) => id) ?? xids);
    const ended = xids.filter((xid) => !stillOpen.has(xid));
    const works = new Set(ended.flatMap((xid) => [...(open.get(xid) ?? [])]));
    for (const xid of ended) open.delete(xid);
    if (works.size > 0) void database.notify("jobs", undefined, [...works]);
    const idleMs = performance.now() - addedAt;
    if (open.size === 0) timer = undefined;
    else schedule(Math.min(2 * delayMs, Math.max(BUSY_POLL_MS, idleMs / 2), MAX_POLL_MS));
  };
  return {
    add(xid, works) {
      if (open.size < MAX_WATCHED) open.set(xid, new Set([...(open.get(xid) ?? []), ...works]));
      addedAt = performance.now();
      if (!isPolling && (timer === undefined || delayMs > BUSY_POLL_MS)) schedule(MIN_POLL_MS);
    },
    async close() {
      clearTimer(timer);
      timer = undefined;
      if (open.size === 0) return;
      open.clear();
      await database.notify("jobs", database.run).catch(() => undefined);
    },
  };
}
