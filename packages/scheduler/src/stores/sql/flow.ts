import { carryStarts, compareQueued, type QueuePosition } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { groupBy } from "../../model/collections.ts";
import { NO_GROUP } from "../../model/flow-keys.ts";
import { factsOf } from "../../model/job-state.ts";
import { type JobKey, type JobRecord, type KeptJobs, keyText } from "../../model/records.ts";
import type { Columns, Row, Rows, Run } from "../database.ts";
import {
  type FlowStore,
  type FlowTransaction,
  type HandlerRecord,
  type LeasedJob,
  type RateStarts,
  rateChanges,
  type Scope,
  type WorkerRecord,
  type WorkPause,
} from "../flow.ts";
import type { QueueTransaction } from "../local-claim.ts";
import { fields, insert, recordOf, select } from "./builder.ts";
import type { JobDriver, SqlDatabase } from "./dialect.ts";
import { flowStatements, GROUP, HANDLER, KEY_LOCK, UNIQUE_KEY } from "./flow-statements.ts";
import { EDGE } from "./job-data-statements.ts";
import { jobOf, keyRows, takenJob, WORK } from "./job-rows.ts";
import { type JobStatements, jobStatements } from "./job-statements.ts";
import { insertRows, loadJobs, writeJobs } from "./jobs.ts";

type FlowStatements = ReturnType<typeof flowStatements>;

/** Flow control on a SQL database. */
export function sqlFlow(database: SqlDatabase, driver: JobDriver): FlowStore {
  const { run, now } = database;
  const sql = flowStatements(database);
  const ofJobs = jobStatements(database);
  return {
    async transact(work, transaction, insert) {
      /** The handlers that have got a waiting Job. */
      const works = new Set<string>();
      const kept = insert?.kept;
      const on = (send: Run): ReturnType<typeof work> =>
        work({
          ...claimOperations(send, sql, now, driver.lastLimits),
          ...enqueueOperations(send, { database, driver, sql, ofJobs, works, transaction, kept }),
          tryLock: async (name) => (await driver.tryLock?.(send, name)) ?? true,
        });
      const isOwn = transaction === undefined;
      const own = (insert && database.forEnqueue?.(insert.isOneCall)) ?? database;
      const result = await (isOwn ? own.transact(on) : on(database.within(transaction)));
      if (works.size === 0) return result;
      if (isOwn) await database.notify("jobs", undefined, [...works]);
      else await driver.notifyAfter(transaction, [...works]);
      return result;
    },
    async handlers(transaction) {
      const send = transaction === undefined ? run : database.within(transaction);
      return (await send(sql.handlers, [])).map((row) => recordOf<HandlerRecord>(HANDLER, row));
    },
    handlersSync: (transaction) =>
      driver
        .sendWithin?.(transaction, sql.handlers, [])
        .map((row) => recordOf<HandlerRecord>(HANDLER, row)),
    saveHandlers: handlerSaver(database, driver),
    async setPause({ work, groupKey }, pause) {
      if (pause === undefined) await run(sql.resume, [work, groupKey]);
      else await run(sql.pause, [work, groupKey, pause.until, pause.reason ?? null]);
      await database.notify("jobs", undefined, [work]);
    },
    pauses: async () =>
      (await run(sql.allPauses, [now()])).map(
        (row) => ({ ...row, reason: row.reason ?? undefined }) as Scope & WorkPause,
      ),
    starts: (work) => select<RateStarts>(run, sql.allStarts, [work, now()]),
    leases: () => select<LeasedJob>(run, sql.leases, []),
    workers: async () =>
      (await run(sql.workers, [now()])).map(
        (row) => ({ ...row, works: JSON.parse(row.works as string) }) as WorkerRecord,
      ),
    async saveWorker({ id, host, pid, works, concurrency, startedAt, seenAt, expiresAt }) {
      const handlers = JSON.stringify(works);
      await run(sql.saveWorker, [
        id,
        host,
        pid,
        handlers,
        concurrency,
        startedAt,
        seenAt,
        expiresAt,
      ]);
      // Sent before this returns, because the process may exit next.
      if (expiresAt <= seenAt) await database.sendAll(run, [], ["changes"]);
    },
    prune: () =>
      database.sendAll(
        run,
        sql.prune.map((text) => [text, [now()]]),
        [],
      ),
  };
}

interface EnqueueContext {
  readonly database: SqlDatabase;
  readonly driver: JobDriver;
  readonly sql: FlowStatements;
  readonly ofJobs: JobStatements;
  readonly works: Set<string>;
  readonly transaction: unknown;
  readonly kept: KeptJobs | undefined;
}

/** The operations of a `FlowTransaction` that concern ids and keys. */
function enqueueOperations(send: Run, context: EnqueueContext) {
  const { database, driver, sql, ofJobs, works, transaction, kept } = context;
  const noteWritten = (jobs: readonly JobRecord[], rows: readonly Row[]): readonly JobKey[] => {
    const keys = rows as unknown as readonly JobKey[];
    if (keys.length > 0) for (const job of jobs) works.add(job.work);
    database.grew(keys.length);
    return keys;
  };
  /** A statement of its own, so that it sees a cancellation for which the write has waited. */
  const queueBehindStopping = async (jobs: readonly JobRecord[], written: readonly JobKey[]) => {
    const known = new Set(written.map(keyText));
    const unique = jobs.filter((job) => factsOf(job).unique && known.has(keyText(job)));
    if (unique.length > 0) await send(sql.queueBehindStopping, [keyRows(unique)]);
    return written;
  };
  return {
    async insert(jobs) {
      if (transaction !== undefined && kept) driver.freeIdsWithin?.(transaction, jobs, kept);
      const statement = [ofJobs.insert, [insertRows(jobs)]] as const;
      // A synchronous transaction would be over before the second statement.
      const rows =
        transaction === undefined ? undefined : driver.sendWithin?.(transaction, ...statement);
      const added = rows === undefined ? await send(...statement) : rows;
      return queueBehindStopping(jobs, noteWritten(jobs, added));
    },
    replace: async (jobs) => noteWritten(jobs, await send(sql.replace, [insertRows(jobs)])),
    addEdges: async (items) => void (await send(ofJobs.data.addEdges, [{ columns: EDGE, items }])),
    load: (keys) => loadJobs(send, ofJobs, keys),
    async save(writes) {
      const reopened = writes.flatMap(({ next }) => next ?? []);
      for (const { work } of reopened) works.add(work);
      return queueBehindStopping(reopened, await writeJobs(send, ofJobs, writes));
    },
    async findByKey(items, options) {
      const text = options?.locks ? sql.lockByKey : sql.findByKey;
      return (await send(text, [{ columns: UNIQUE_KEY, items }])).map(jobOf);
    },
    async superseded(jobs, options) {
      const handlers = [...new Set(jobs.map(({ work }) => work))].sort();
      if (options?.locks) await driver.lock?.(send, handlers);
      const rows = await send(sql.successors, [keyRows(jobs)]);
      return rows.filter(({ laterId }) => laterId !== null) as never;
    },
    ...(database.isShared && {
      async lockKeys(names) {
        const rows = { columns: KEY_LOCK, items: names.map((name) => ({ name })) };
        for (const text of sql.lockKeys) await send(text, [rows]);
      },
      releaseKeys: async (jobs) =>
        (await send(sql.releaseKeys, [keyRows(jobs), database.now()])) as never,
    }),
  } satisfies Partial<FlowTransaction>;
}

const groupRows = (keys: readonly string[]): Rows => ({
  columns: GROUP,
  items: keys.map((groupKey) => ({ groupKey })),
});

/**
 * The operations of a `FlowTransaction` that concern claims. `lastLimits` has the limits that were
 * last read for each handler, which stay in force if an operator deletes its row.
 */
export function claimOperations(
  send: Run,
  sql: FlowStatements,
  now: () => Instant,
  lastLimits?: Map<string, unknown>,
) {
  return {
    async handler(work) {
      const at = now();
      const [row = {}] = await send(sql.handler, [work, at]);
      const fifoAt = (row.fifo_at ?? Infinity) as Instant;
      const delayedAt = (row.delayed_at ?? Infinity) as Instant;
      const limits = row.limits ?? lastLimits?.get(work);
      lastLimits?.set(work, limits);
      return {
        limits: (limits || undefined) as string | undefined,
        lastGroup: (row.last_group ?? undefined) as string | undefined,
        hasPauses: Boolean(row.has_pauses),
        hasDebouncedJobs: Boolean(row.has_debounced),
        hasUngroupedJobs: fifoAt <= at || row.first_group === NO_GROUP,
        nextDelayedAt: Math.min(delayedAt, fifoAt > at ? fifoAt : Infinity),
      };
    },
    promote: async (work, limit) => void (await send(sql.promote, [work, now(), limit])),
    groups: async (work, after, limit) =>
      (await send(sql.groups, [work, after, limit])).map(({ found }) => found as string),
    async countLeases(work, keys) {
      const rows = await (keys === undefined
        ? send(sql.countLeases, [work])
        : send(sql.countLeasesOfGroups, [groupRows([...new Set(keys)]), work]));
      return new Map(rows.map((row) => [row.group_key as string, row.count as number]));
    },
    async pauses(work, keys) {
      const rows = await send(sql.pauses, [groupRows(keys), work, now()]);
      const pauseOf = (row: Row) =>
        ({ until: row.until_at, reason: row.reason ?? undefined }) as WorkPause;
      return new Map(rows.map((row) => [row.group_key as string, pauseOf(row)]));
    },
    starts: (work, keys, { after, through }) =>
      select<RateStarts>(send, sql.starts, [groupRows(keys), work, after, through]),
    stalledGroups: async (work, keys) =>
      (await send(sql.stalledGroups, [groupRows(keys), work, now()])).map(
        ({ found }) => found as string,
      ),
    async claim(request) {
      const taken = await takeOperation(send, sql)({ ...request, now: now(), expiredBy: now() });
      return new Map(Array.from(taken, ([key, jobs]) => [key, jobs.map(({ record }) => record)]));
    },
    addStarts: async (work, items) =>
      void (await send(sql.addStarts, [{ columns: GROUP, items }, work])),
    saveTurn: async ({ work, groupKey }) => void (await send(sql.saveTurn, [work, groupKey])),
    async predecessors({ namespace, id }) {
      const [row] = await send(sql.predecessors, [namespace, id]);
      return {
        inGroup: (row?.in_group ?? undefined) as string | undefined,
        sameKey: (row?.same_key ?? undefined) as string | undefined,
      };
    },
  } satisfies Partial<FlowTransaction>;
}

/** Leases or reserves the Jobs of groups, with one statement for each kind of group. */
export function takeOperation(send: Run, sql: FlowStatements): QueueTransaction["take"] {
  return async ({ work, quotas, isOrdered, worker, leaseMs, now, expiredBy }) => {
    const hold = { worker, at: now, until: now + leaseMs };
    const ofGroups = isOrdered ? sql.claimInOrder : sql.claimByPriority;
    const byStatement = groupBy(
      Array.from(quotas, ([groupKey, count]) => ({ groupKey, count })),
      ({ groupKey }) =>
        (groupKey === NO_GROUP ? sql.claimUngrouped : ofGroups)[worker ? "lease" : "reserve"],
    );
    let rows: Row[] = [];
    for (const [text, items] of byStatement) {
      const values = [{ columns: GROUP, items }, work, now, hold.until, expiredBy];
      rows = rows.concat(await send(text, worker ? [...values, worker] : values));
    }
    // A lease clears the due time, which no longer matters: leased Jobs start in the same tick.
    const positionOf = (row: Row): QueuePosition => ({
      priority: row.priority as number,
      dueAt: (row.due_at ?? 0) as Instant,
      seq: row.seq as number,
    });
    rows.sort((a, b) => compareQueued(positionOf(a), positionOf(b)));
    const byGroup = groupBy(rows, (row) => row.group_key as string);
    return new Map(
      Array.from(byGroup, ([key, own]) => [key, own.map((row) => takenJob(row, hold))]),
    );
  };
}

/** No handler has a line break in its name, so this lock is free for writes of their records. */
const HANDLERS_LOCK = "\nhandlers";

const START: Columns = [...WORK, ...GROUP];

/**
 * Stores the records of handlers, and converts their counted starts to a changed rate limit in the
 * same transaction. The number of statements does not depend on the number of handlers.
 */
function handlerSaver(database: SqlDatabase, driver: JobDriver): FlowStore["saveHandlers"] {
  const { table, rows, now } = database;
  const sql = {
    ...flowStatements(database),
    loadStarts: `select ${fields(START, "s")}
      from ${rows(WORK)} i
      join ${table("rate_starts")} s on s.work = i."work"`,
    deleteStarts: `delete from ${table("rate_starts")}
      where work in (select i."work" from ${rows(WORK)} i)`,
    insertStarts: insert(database, table("rate_starts"), START),
  };
  return async (handlers) => {
    const items = [...handlers].sort((a, b) => (a.work < b.work ? -1 : 1));
    await database.transact(async (send) => {
      // Two writers that read the same old window would convert its starts twice.
      await driver.lock?.(send, [HANDLERS_LOCK]);
      const stored = await send(sql.handlers, []);
      const changes = rateChanges({
        before: stored.map((row) => recordOf<HandlerRecord>(HANDLER, row)),
        after: items,
      });
      // A claim in progress counts its starts under the old window. It also writes the handler's
      // row, so its lock is taken first.
      const metered = changes.flatMap(({ work, from }) => (from === undefined ? [] : work));
      if (metered.length > 0) await driver.lock?.(send, metered);
      await send(sql.saveHandlers, [{ columns: HANDLER, items }]);
      if (changes.length === 0) return;

      const works = [{ columns: WORK, items: changes }];
      const found = await select<Scope & RateStarts>(send, sql.loadStarts, works);
      if (found.length === 0) return;
      const byWork = groupBy(found, ({ work }) => work);
      const carried = changes.flatMap(({ work, ...change }) =>
        carryStarts(byWork.get(work) ?? [], change, now()).map((start) => ({ ...start, work })),
      );
      await send(sql.deleteStarts, works);
      await send(sql.insertStarts, [{ columns: START, items: carried }]);
    });
    await database.notify("jobs");
    await database.notify("changes");
  };
}
