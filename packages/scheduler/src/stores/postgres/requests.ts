import { isCallError } from "../../errors/errors.ts";
import type { Columns, Run } from "../database.ts";
import type { Converter, RequestScope, RequestsLeft, StoredRequest } from "../requests.ts";
import { yieldToRequests } from "../requests.ts";
import { INDEX_ORDER, select } from "../sql/builder.ts";
import type { JobDriver, Lookup, SqlDatabase } from "../sql/dialect.ts";
import { UNIQUE_KEY } from "../sql/flow-statements.ts";
import { JOB_KEY, keyRows } from "../sql/job-rows.ts";
import { GUARD, versioned } from "../sql/postgres-dialect.ts";
import { REFUSALS_LOG } from "../waits.ts";
import type { Calls } from "./calls.ts";
import { LOCK_TIMEOUT, sqlStateOf } from "./errors.ts";
import { isOwnRun, type OwnRun, ownRun } from "./transaction.ts";

/** The size limit of a page of requests to convert. The request that reaches it ends the page. */
const PAGE_BYTES = 4 * 2 ** 20;
/** The most requests that a lookup converts at a time. */
const LOOKUP_ROWS = 1_000;
/**
 * The most duplicate requests that one conversion deletes, to stay within the statement timeout.
 */
const DUPLICATE_ROWS = 100_000;
/** A Job's log keeps this many lines about refused messages. */
const KEPT_REFUSALS = 200;

/** The SQLSTATE classes of invalid data, a constraint, a size limit, and a trigger's exception. */
const REFUSED = /^(22|23|54|P0)...$/;
const isRefused = (error: unknown): boolean =>
  isCallError(error) || REFUSED.test(sqlStateOf(error));

const REQUEST_KEY: Columns = [...JOB_KEY, ["kind", "kind", "text"], ["seq", "seq", "bigint"]];

/**
 * Converts requests into Jobs and messages. A request is a stored call of `mesh.enqueue` or
 * `mesh.send`: see `routines/public-calls.sql`.
 */
export function postgresRequests(
  database: SqlDatabase,
  calls: Calls,
): NonNullable<JobDriver["requests"]> {
  const sql = requestStatements(database);
  const transact = <T>(work: (run: OwnRun) => Promise<T>): Promise<T> =>
    calls.withSession((session) => session.transact((run) => work(ownRun(run))), {
      onLock: "split",
    });
  const announce = async ({ unsent }: OwnRun, within?: Run): Promise<void> => {
    for (const [topic, works] of unsent) await database.notify(topic, within, [...works]);
  };
  const dropDuplicates = async (run: Run, converted: readonly StoredRequest[]): Promise<void> => {
    const items = converted
      .filter(({ options }) => JSON.parse(options).unique !== undefined)
      .map(({ namespace, name, options }) => ({ namespace, name, options }));
    if (items.length > 0) await run(sql.dropDuplicates, [JSON.stringify(items)]);
  };
  /**
   * Locks, converts and deletes the requests in the scope, and returns whether more are left. The
   * deletion comes last, because a caller can commit between any two statements.
   */
  const convertLocked = async (
    run: OwnRun,
    { jobs = [], keys = [] }: RequestScope,
    convert: Converter["convert"],
  ): Promise<boolean> => {
    const scope = [keyRows(jobs), { columns: UNIQUE_KEY, items: keys }];
    const locked = await select<StoredRequest & { has_more: boolean }>(run, sql.lock, scope);
    if (locked.length === 0) return false;
    await convert(locked, run);
    const items = locked.map(({ namespace, id, kind, seq }) => ({ namespace, id, kind, seq }));
    await run(sql.remove, [{ columns: REQUEST_KEY, items }]);
    await dropDuplicates(run, locked);
    return locked.some(({ has_more }) => has_more);
  };
  const convertWithin = async (within: Run, scope: RequestScope, { convert }: Converter) => {
    const run = ownRun(within);
    const hasMore = await convertLocked(run, scope, convert);
    await announce(run, within);
    return hasMore;
  };
  /**
   * Converts a lookup's requests in a transaction of its own, and returns whether more are left.
   * Requests that are blocked or invalid are left to the paged conversion of all requests.
   */
  const convertAlone = async (lookup: Lookup, { convert, convertAll }: Converter) => {
    let isBlocked = false;
    const unlessBlocked = <T>(work: Promise<T>): Promise<T> =>
      work.catch((error: unknown) => {
        isBlocked ||= sqlStateOf(error) === LOCK_TIMEOUT || isRefused(error);
        // Throw a plain error, because the store would retry the transaction after a lock timeout.
        throw isBlocked ? new Error("roll back") : error;
      });
    const withLockTimeout = <T>(run: Run, work: () => Promise<T>): Promise<T> =>
      unlessBlocked(run(sql.shortenLockTimeout, []).then(work));
    try {
      const { run, hasMore } = await database.transact(async (send) => {
        const run = ownRun(send);
        const hasMore = await (lookup.skipsLocked
          ? withLockTimeout(run, () => convertLocked(run, lookup, convert))
          : convertLocked(run, lookup, (locked) =>
              withLockTimeout(run, () => convert(locked, run)),
            ));
        return { run, hasMore };
      });
      await announce(run);
      return hasMore;
    } catch (error) {
      if (!isBlocked) throw error;
      if (!lookup.skipsLocked) await convertAll();
      return false;
    }
  };
  let converter: Converter | undefined;
  let wereSeen = false;
  return {
    yieldTo: yieldToRequests,
    wereSeen: () => wereSeen,
    noteProbe(hasRequests) {
      wereSeen = hasRequests;
    },
    convertWith(given) {
      converter = given;
    },
    isConversion: isOwnRun,
    async convertFor(lookup) {
      const { within } = lookup;
      const own = converter;
      if (own === undefined || isOwnRun(within)) return false;
      for (let hasMore = true; hasMore; ) {
        hasMore = await (within ? convertWithin(within, lookup, own) : convertAlone(lookup, own));
      }
      return true;
    },
    async take(limit, convert) {
      let requests: readonly StoredRequest[] = [];
      try {
        const { outcome, run } = await transact(async (run) => {
          const [first, ...taken] = await run(sql.take, [limit]);
          requests = (taken as unknown as StoredRequest[]).sort((a, b) => a.seq - b.seq);
          if (requests.length > 0) await convert(requests, run);
          await dropDuplicates(run, requests);
          return { outcome: first?.outcome as RequestsLeft, run };
        });
        void announce(run);
        return { outcome };
      } catch (error) {
        const isLocked = sqlStateOf(error) === LOCK_TIMEOUT;
        if (isLocked && requests.length === 0) return { outcome: "busy" };
        if (requests.length === 0 || !(isLocked || isRefused(error))) throw error;
        const reason = (error as Error).message;
        return { outcome: isLocked ? "locked" : "refused", requests, reason };
      }
    },
    postpone: ({ namespace, id }, delayMs) =>
      transact((run) => run(sql.postpone, [namespace, id, delayMs])).then(
        ([row]) => row?.is_done === true,
        (error: unknown) => (sqlStateOf(error) === LOCK_TIMEOUT ? false : Promise.reject(error)),
      ),
    async range() {
      const [{ first = null, last = null } = {}] = await database.run(sql.range, []);
      return first === null ? undefined : { first: Number(first), last: Number(last) };
    },
    async logRefusal({ namespace, id, createdAt }, line, transaction) {
      const values = [namespace, id, createdAt, REFUSALS_LOG, JSON.stringify(line), line.at];
      await database.within(transaction)(sql.logRefusal, values);
    },
    find: (jobs) => select(database.run, sql.find, [keyRows(jobs)]),
  };
}

function requestStatements({ table, rows }: SqlDatabase) {
  const requests = table("requests");
  const routine = (name: string): string => table(versioned(name));
  return {
    take: `select * from ${routine("take_requests")}($1, ${PAGE_BYTES})`,

    lock: `select * from ${routine("lock_requests")}($1, $2, ${LOOKUP_ROWS}, ${PAGE_BYTES})`,

    /**
     * Limits lock waits to 10 ms, because a caller's transaction can hold an id or key for long.
     */
    shortenLockTimeout: "select set_config('lock_timeout', '10', true)",

    remove: `delete from ${requests} where (namespace, id, kind, seq) in (
      select i."namespace", i."id", i."kind", i."seq" from ${rows(REQUEST_KEY)} i)`,

    dropDuplicates: `select ${routine("drop_duplicate_requests")}($1, ${DUPLICATE_ROWS})`,

    postpone: `select ${routine("postpone_requests")}($1, $2, $3) as is_done`,

    range: `select min(seq) as first, max(seq) as last from ${requests} where retry_at = 0
      ${INDEX_ORDER}`,

    /**
     * Appends the line $5 about a refused message to a Job's log entry $4, and drops the oldest
     * line beyond `KEPT_REFUSALS`. $3 is the Job's creation time, and $6 the line's time.
     */
    logRefusal: `insert into ${table("job_data")} as d (
        namespace, id, created_at, kind, name, value, at)
      select $1, $2, $3, 'log', $4,
        jsonb_build_object('lines', jsonb_build_array($5::text::jsonb), 'dropped', 0)::text, $6
      where true ${GUARD}
      on conflict (namespace, id, created_at, kind, name) do update set value = (
        select jsonb_build_object(
          'lines', jsonb_path_query_array(lines, '$[last - ${KEPT_REFUSALS - 1} to last]'),
          'dropped', dropped + (jsonb_array_length(lines) > ${KEPT_REFUSALS})::int)::text
        from (select (d.value::jsonb -> 'lines') || $5::text::jsonb as lines,
          (d.value::jsonb -> 'dropped')::int as dropped) log)`,

    find: `select i."namespace", i."id", r.id is not null as "hasRequest"
      from ${rows(JOB_KEY)} i
      left join lateral (select id from ${requests}
        where namespace = i."namespace" and id = i."id" limit 1) r on true
      left join ${table("jobs")} j on j.namespace = i."namespace" and j.id = i."id"
      where r.id is not null or j.id is not null
      ${INDEX_ORDER}`,
  };
}
