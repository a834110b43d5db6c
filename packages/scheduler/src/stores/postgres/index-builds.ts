// Builds the deferred indexes of a migration with `create index concurrently`. Two such builds on
// one table deadlock, and behind a pooler no advisory lock can be held during a build. So a process
// records each build before it starts, and other processes wait while that record is recent or a
// build has locked the table.

import type { Exec } from "../database.ts";
import { quoteName } from "../sql/base/builder.ts";
import type { Index } from "../sql/base/migrate.ts";
import { noRowsIfDenied } from "./errors.ts";
import {
  canFinish,
  deferredIndexes,
  dropIfInvalid,
  isBuilt,
  isInvalid,
  largeTablesOf,
  type WithLargeTables,
} from "./migrator/deferred.ts";
import { migrationLock, migrationStatement, type PostgresMigrations } from "./migrator/script.ts";
import { lockTables } from "./migrator/table-lock.ts";
import { unfinishedTable } from "./schema/schema.ts";

/** What a migrating process does next: build an index, wait for another process, or stop. */
export type BuildDecision =
  { readonly kind: "build"; readonly statement: string } | { readonly kind: "wait" | "done" };

/**
 * How long other processes wait for a recorded index build to lock its table, before they take it
 * over.
 */
const START_SECONDS = 5;

/** Whether a migration has left deferred work. */
async function hasDeferredWork(exec: Exec, set: WithLargeTables): Promise<boolean> {
  const [row] = await exec(`select ${canFinish(set)} as is_unfinished`, []);
  return row?.is_unfinished === true;
}

/** Claims the next index build, or ends the migration if none is left. It needs a transaction. */
export async function advance(
  exec: Exec,
  set: PostgresMigrations & WithLargeTables,
): Promise<BuildDecision> {
  await exec(`select ${migrationLock(set)}`, []);
  // Any catalog read refreshes the session's catalog cache, which may be stale after the lock wait.
  await exec("select from pg_namespace limit 1", []);
  if (!(await hasDeferredWork(exec, set))) return { kind: "done" };
  await exec(checkOwner(set), []);
  const [{ sees_activity } = {}] = await exec(SEES_ACTIVITY, []);
  // Look for running builds before missing indexes. In the other order, a build that ends in
  // between would look interrupted.
  const isTableBusy = (await exec(listBuilders(set, sees_activity === true), [])).length > 0;
  const index = await firstMissing(exec, set);
  if (index === undefined) {
    await exec(migrationStatement(set), []);
    return { kind: "done" };
  }
  if (isTableBusy || (await exec(recordBuild(set), [index.name])).length === 0) {
    return { kind: "wait" };
  }
  await exec(dropInterrupted(set, index), []);
  // `if not exists` is needed because, if this process starts late, another may have taken over the
  // build.
  return {
    kind: "build",
    statement: index.create.replace("index", "index concurrently if not exists"),
  };
}

/**
 * The process id of the oldest transaction that an index build would wait for, if this role can see
 * it.
 */
export async function findBlocker(exec: Exec): Promise<number | undefined> {
  const [row] = await exec(OLDEST_SNAPSHOT, []).catch(noRowsIfDenied);
  return row?.pid as number | undefined;
}

const OLDEST_SNAPSHOT = `select pid from pg_stat_activity
  where datname = current_database() and backend_type = 'client backend'
    and backend_xmin is not null and now() - xact_start > interval '2 seconds'
  order by xact_start
  limit 1`;

async function firstMissing(exec: Exec, set: WithLargeTables): Promise<Index | undefined> {
  const indexes = deferredIndexes(set);
  const checks = indexes.map((index) => `${isBuilt(set, index)} as ${index.name}`);
  const [built = {}] = await exec(`select ${checks.join(", ")}`, []);
  return indexes.find(({ name }) => !built[name]);
}

const SEES_ACTIVITY = "select has_table_privilege('pg_stat_activity', 'select') as sees_activity";
const largeTableIds = (set: WithLargeTables): string =>
  largeTablesOf(set)
    .map((table) => `'${table}'::regclass`)
    .join(", ");
const HAS_USER = "pid in (select pid from pg_stat_activity where usesysid is not null)";

/**
 * Builds the query for the sessions that may be building an index on a large table. Autovacuum
 * takes the same lock but yields it, so sessions without a user are excluded. A role that cannot
 * read `pg_stat_activity` waits for autovacuum too.
 */
const listBuilders = (set: WithLargeTables, seesActivity: boolean): string => `select pid
  from pg_locks
  where relation in (${largeTableIds(set)}) and mode = 'ShareUpdateExclusiveLock'
    and database = (select oid from pg_database where datname = current_database())
    and ${seesActivity ? HAS_USER : "true"}`;

/**
 * Builds the statement that records the start of a build of the index $1. It returns no row if
 * another process has just recorded one.
 */
function recordBuild({ schema }: WithLargeTables): string {
  const builds = unfinishedTable(quoteName(schema));
  return `insert into ${builds} (index_name)
    select $1::text
    where not exists (select from ${builds}
      where index_name = $1 and abs(extract(epoch from now() - started_at)) < ${START_SECONDS})
    returning index_name`;
}

/**
 * Fails unless this role owns the tables. Any other role cannot build an index, and its records of
 * builds would keep the owner waiting.
 */
const checkOwner = (set: WithLargeTables): string => `do $$
  declare
    foreign_table constant text := (select max(relname::text collate "C") from pg_class
      where oid in (${largeTableIds(set)}) and not pg_has_role(relowner, 'usage'));
  begin
    if foreign_table is not null then
      raise insufficient_privilege using message = 'must be owner of table ' || foreign_table;
    end if;
  end $$`;

/**
 * Drops the invalid index that an interrupted build has left. A build that is about to commit looks
 * the same, so validity is checked again under the table lock.
 */
const dropInterrupted = (set: WithLargeTables, index: Index): string => `do $$ begin
    if ${isInvalid(set, index)} then
      ${lockTables([{ table: index.table }])};
      ${dropIfInvalid(set, index)};
    end if;
  end $$`;
