import { isCallError } from "../../model/errors.ts";
import type { RequestsLeft, StoredRequest } from "../requests.ts";
import { INDEX_ORDER, select } from "../sql/builder.ts";
import type { JobDriver, SqlDatabase } from "../sql/dialect.ts";
import { JOB_KEY, keyRows } from "../sql/job-rows.ts";
import type { Calls } from "./calls.ts";
import { LOCK_TIMEOUT, sqlStateOf } from "./errors.ts";
import { versioned } from "./migrations/routines.ts";
import { type OwnRun, ownRun } from "./transaction.ts";

/** A page ends with the request that reaches this size. */
const PAGE_BYTES = 4 * 2 ** 20;

/** The SQLSTATE classes of invalid data, a constraint, a size limit, and a trigger's exception. */
const REFUSED = /^(22|23|54|P0)...$/;

/** The requests of `routines/public-calls.sql`. */
export function postgresRequests(
  database: SqlDatabase,
  calls: Calls,
): NonNullable<JobDriver["requests"]> {
  const { table, rows } = database;
  const sql = {
    take: `select * from ${table(versioned("take_requests"))}($1, ${PAGE_BYTES})`,
    postpone: `select ${table(versioned("postpone_requests"))}($1, $2, $3) as is_done`,
    find: `select i."namespace", i."id", r.id is not null as "hasRequest"
      from ${rows(JOB_KEY)} i
      left join lateral (select id from ${table("requests")}
        where namespace = i."namespace" and id = i."id" limit 1) r on true
      left join ${table("jobs")} j on j.namespace = i."namespace" and j.id = i."id"
      where r.id is not null or j.id is not null
      ${INDEX_ORDER}`,
  };
  const transact = <T>(work: (run: OwnRun) => Promise<T>): Promise<T> =>
    calls.withSession((session) => session.transact((run) => work(ownRun(run))), {
      onLock: "split",
    });
  let wereSeen = false;
  return {
    wereSeen: () => wereSeen,
    noteProbe(hasRequests) {
      wereSeen = hasRequests;
    },
    async take(limit, convert) {
      let requests: readonly StoredRequest[] = [];
      try {
        const { outcome, unsent } = await transact(async (run) => {
          const [first, ...taken] = await run(sql.take, [limit]);
          requests = (taken as unknown as StoredRequest[]).sort((a, b) => a.seq - b.seq);
          if (requests.length > 0) await convert(requests, run);
          return { outcome: first?.outcome as RequestsLeft, unsent: run.unsent };
        });
        for (const [topic, works] of unsent) void database.notify(topic, undefined, [...works]);
        return { outcome };
      } catch (error) {
        const isLocked = sqlStateOf(error) === LOCK_TIMEOUT;
        if (isLocked && requests.length === 0) return { outcome: "busy" };
        const isRefused = isCallError(error) || REFUSED.test(sqlStateOf(error));
        if (requests.length === 0 || !(isLocked || isRefused)) throw error;
        const reason = (error as Error).message;
        return { outcome: isLocked ? "locked" : "refused", requests, reason };
      }
    },
    postpone: ({ namespace, id }, delayMs) =>
      transact((run) => run(sql.postpone, [namespace, id, delayMs])).then(
        ([row]) => row?.is_done === true,
        (error: unknown) => (sqlStateOf(error) === LOCK_TIMEOUT ? false : Promise.reject(error)),
      ),
    find: (jobs) => select(database.run, sql.find, [keyRows(jobs)]),
  };
}
