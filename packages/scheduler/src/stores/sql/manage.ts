import { sumOf } from "../../model/collections.ts";
import type { Database, Dialect, Statement } from "../database.ts";
import type { JobPosition, JobScan, ManageStore, StatusCount } from "../manage.ts";
import { type ManageSources, SQLITE_SOURCES } from "../sqlite/dialect.ts";
import { INDEX_ORDER } from "./builder.ts";
import { JOB_COLUMNS, jobOf } from "./job-rows.ts";
import { where } from "./lists.ts";

/** No index covers a search, so one scan reads the text of at most this many Jobs. */
const SEARCHED_JOBS = 20_000;

/** Up to this many waiting Jobs are cheap to sort. */
const SHORT_QUEUE = 10_000;

/** The predicates of the partial indexes that together hold each unfinished Job once. */
const ASSIGNED = ["lease_expires_at is not null", "remote_state is not null"];
const WAITING = [
  "due_at is not null and worker is null",
  "due_at is null and worker is null and status = 'pending'",
];

export function sqlManage(database: Database): ManageStore {
  const { run } = database;
  return {
    count: async (namespace) =>
      (await run(...countJobs(database, namespace))) as unknown as readonly StatusCount[],
    async tally(conditions) {
      const query = { ...conditions, limit: SEARCHED_JOBS };
      const dialect = await withJobSource(database, query);
      const [jobs, values] = selectInOrder(dialect, query, { columns: "status", offset: 0 });
      const text = `select status, count(*) as count from (${jobs}) j
        group by status
        ${INDEX_ORDER}`;
      const rows = (await run(text, values)) as unknown as readonly StatusCount[];
      const isFull = sumOf(rows, ({ count }) => count) === SEARCHED_JOBS;
      const [next] = isFull ? await run(...endOfSearch(dialect, query)) : [];
      const counts = Object.fromEntries(rows.map(({ status, count }) => [status, count]));
      return { counts, next: next as JobPosition | undefined };
    },
    async scan(query) {
      if (await isKnownEmpty(database, query)) return { records: [] };
      const dialect = await withJobSource(database, query);
      const [row] = query.hint === undefined ? [] : await run(...endOfSearch(dialect, query));
      const end = row as JobPosition | undefined;
      const records = (await run(...listJobs(dialect, query, end))).map(jobOf);
      return { records, next: records[query.limit - 1] ?? end };
    },
  };
}

/** PostgreSQL would read a whole index to find that a handler or namespace has no such Job. */
async function isKnownEmpty(
  { isPostgres, run, table }: Database,
  { work, namespace, status, after }: JobScan,
): Promise<boolean> {
  if (!isPostgres || after !== undefined || (work ?? namespace) === undefined) return false;
  const { text, values } = where("true", [
    ["work = ?", work],
    ["namespace = ?", namespace],
    ["status = ?", status],
  ]);
  const [row] = await run(`select sum(count) as total from ${table("job_counts")} ${text}`, values);
  return Number(row?.total) === 0;
}

/**
 * Until a vacuum, PostgreSQL's `jobs_newest` has a dead pending entry for each finished Job, and
 * checking one reads the table. Workers keep their own indexes clean, so a few unfinished Jobs
 * are read from those: the returned dialect has them in place of the table.
 */
async function withJobSource(database: Database, { status }: JobScan): Promise<Dialect> {
  const { isPostgres, run, table } = database;
  if (!isPostgres || (status !== "pending" && status !== "running")) return database;
  const text = `select sum(count)::bigint as total from ${table("job_counts")} where status = $1`;
  const [row] = await run(text, [status]);
  if (Number(row?.total) > SHORT_QUEUE) return database;
  const parts = (status === "running" ? ASSIGNED : [...ASSIGNED, ...WAITING]).map(
    (predicate) => `select * from ${table("jobs")} where ${predicate}`,
  );
  // The offset keeps the planner from choosing indexes by the outer conditions.
  const unfinished = `(${parts.join(" union all ")} offset 0) unfinished`;
  return { ...database, table: (name) => (name === "jobs" ? unfinished : table(name)) };
}

function sourcesOf({ isPostgres, table }: Dialect): ManageSources {
  if (!isPostgres) return SQLITE_SOURCES;
  return {
    // Triggers maintain it; see migration 6.
    counts: table("job_counts"),
    jobs: ({ order }, conditions, count) => `(select * from ${table("jobs")} ${conditions}
      order by created_at ${order}
      fetch first ${count} rows with ties) j`,
  };
}

function countJobs(dialect: Dialect, namespace: string | undefined): Statement {
  const conditions = where("true", [["namespace = ?", namespace]]);
  const text = `select work, status, cast(sum(count) as bigint) as count
    from ${sourcesOf(dialect).counts}
    ${conditions.text}
    group by work, status
    having sum(count) > 0`;
  return [text, conditions.values];
}

function listJobs(dialect: Dialect, query: JobScan, end: JobPosition | undefined): Statement {
  const page = { columns: JOB_COLUMNS, offset: 0, end };
  return selectInOrder(dialect, query, page);
}

/** The position of the last Job that a search reads; no row if fewer Jobs are left. */
function endOfSearch(dialect: Dialect, query: JobScan): Statement {
  const page = { columns: `created_at as "createdAt", id, namespace`, offset: SEARCHED_JOBS - 1 };
  return selectInOrder(dialect, { ...query, hint: undefined, limit: 1 }, page);
}

interface Page {
  readonly columns: string;
  readonly offset: number;
  readonly end?: JobPosition | undefined;
}

/** Reads an index by creation time, and sorts only the Jobs that it returns, with their ties. */
function selectInOrder(
  dialect: Dialect,
  query: JobScan,
  { columns, offset, end }: Page,
): Statement {
  const { order } = query;
  const { text, values } = conditionsOf(dialect, query, end);
  const limit = `cast($${values.length + 1} as int)`;
  const source = sourcesOf(dialect).jobs(query, text, `(${limit} + ${offset})`);
  const statement = `select ${columns}
    from ${source}
    order by created_at ${order}, id ${bytewise(dialect)} ${order}, namespace ${order}
    limit ${limit} offset ${offset}
    ${INDEX_ORDER}`;
  return [statement, [...values, query.limit]];
}

function conditionsOf(dialect: Dialect, query: JobScan, end: JobPosition | undefined) {
  const { after, order, hint } = query;
  const [later, earlier] = order === "asc" ? [">", "<"] : ["<", ">"];
  const [oldest, newest] = order === "asc" ? [after, end] : [end, after];
  const position = `(created_at + 0, id ${bytewise(dialect)}, namespace)`;
  const text = `(id || spec || coalesce(history, '')) ${bytewise(dialect)}`;
  return where(indexPredicate(dialect, query), [
    ["namespace = ?", query.namespace],
    ["work = ?", query.work],
    ["status = ?", query.status],
    ["group_key = ?", query.groupKey],
    // SQLite seeks by only one bound on each side.
    ["created_at >= ?", tightest(Math.max, query.createdSince, oldest?.createdAt)],
    ["created_at <= ?", tightest(Math.min, query.createdUntil, newest?.createdAt)],
    [`${position} ${later} (?, ?, ?)`, after?.createdAt, after?.id, after?.namespace],
    [`${position} ${earlier}= (?, ?, ?)`, end?.createdAt, end?.id, end?.namespace],
    [`lower(${text}) like ?`, hint && `%${hint}%`],
  ]);
}

/** A partial index serves only a statement that repeats its predicate. */
function indexPredicate({ isPostgres }: Dialect, { groupKey, status }: JobScan): string {
  if (groupKey !== undefined) return "group_key <> ''";
  return isPostgres && (status === "failed" || status === "cancelled")
    ? `status = '${status}'`
    : "true";
}

const bytewise = ({ isPostgres }: Dialect): string => (isPostgres ? `collate "C"` : "");

const tightest = (pick: typeof Math.min, a?: number, b?: number): number | undefined =>
  a === undefined || b === undefined ? (a ?? b) : pick(a, b);
