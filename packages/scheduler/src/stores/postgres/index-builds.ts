// Builds the deferred indexes of a migration concurrently. Two such builds on one table deadlock,
// and no lock can be held across one behind a pooler. So a process records each build before it
// starts, and the others wait while that record is recent or a build holds the table.

import type { Run } from "../database.ts";
import { quoteName } from "../sql/builder.ts";
import type { Index } from "../sql/migrate.ts";
import { noRowsIfDenied } from "./errors.ts";
import {
  canFinish,
  deferredIndexes,
  dropIfInvalid,
  isBuilt,
  isInvalid,
  largeTableOf,
  unfinishedTable,
  type WithLargeTable,
} from "./migrations/deferred.ts";
import { migrationLock, migrationStatement, type PostgresMigrations } from "./migrations/script.ts";
import { lockTables } from "./migrations/table-lock.ts";

/** What a process does after its transaction has committed. */
export type BuildDecision =
  | { readonly kind: "build"; readonly statement: string }
  | { readonly kind: "wait" | "done" };

/** How long a recorded build may take to lock its table. */
const START_SECONDS = 5;

/** Whether a migration has left deferred work. */
export async function hasDeferredWork(run: Run, set: WithLargeTable): Promise<boolean> {
  const [row] = await run(`select ${canFinish(set)} as is_unfinished`, []);
  return row?.is_unfinished === true;
}

/** Claims the next index build, or ends the migration if none is left. It needs a transaction. */
export async function advance(
  run: Run,
  set: PostgresMigrations & WithLargeTable,
): Promise<BuildDecision> {
  await run(`select ${migrationLock(set)}`, []);
  // Reading the catalog refreshes its cache after the wait.
  await run("select from pg_namespace limit 1", []);
  if (!(await hasDeferredWork(run, set))) return { kind: "done" };
  await run(checkOwner(set), []);
  const [{ sees_activity } = {}] = await run(SEES_ACTIVITY, []);
  // Read first: a build that ends after this must not be taken for an interrupted one.
  const isTableBusy = (await run(listBuilders(set, sees_activity === true), [])).length > 0;
  const index = await firstMissing(run, set);
  if (index === undefined) {
    await run(migrationStatement(set), []);
    return { kind: "done" };
  }
  if (isTableBusy || (await run(recordBuild(set), [index.name])).length === 0) {
    return { kind: "wait" };
  }
  await run(dropInterrupted(set, index), []);
  // A process that starts its build late may find that another has taken it over.
  return {
    kind: "build",
    statement: index.create.replace("index", "index concurrently if not exists"),
  };
}

/** The process of the oldest transaction that a build would have to wait for, if it is visible. */
export async function findBlocker(run: Run): Promise<number | undefined> {
  const [row] = await run(OLDEST_SNAPSHOT, []).catch(noRowsIfDenied);
  return row?.pid as number | undefined;
}

const OLDEST_SNAPSHOT = `select pid from pg_stat_activity
  where datname = current_database() and backend_type = 'client backend'
    and backend_xmin is not null and now() - xact_start > interval '2 seconds'
  order by xact_start
  limit 1`;

async function firstMissing(run: Run, set: WithLargeTable): Promise<Index | undefined> {
  const indexes = deferredIndexes(set);
  const checks = indexes.map((index) => `${isBuilt(set, index)} as ${index.name}`);
  const [built = {}] = await run(`select ${checks.join(", ")}`, []);
  return indexes.find(({ name }) => !built[name]);
}

const SEES_ACTIVITY = "select has_table_privilege('pg_stat_activity', 'select') as sees_activity";
const HAS_USER = "pid in (select pid from pg_stat_activity where usesysid is not null)";

/**
 * Autovacuum takes the same lock as a build, but has no user, and yields. A role that cannot see
 * the users waits for both.
 */
const listBuilders = (set: WithLargeTable, seesActivity: boolean): string => `select pid
  from pg_locks
  where relation = '${largeTableOf(set)}'::regclass and mode = 'ShareUpdateExclusiveLock'
    and database = (select oid from pg_database where datname = current_database())
    and ${seesActivity ? HAS_USER : "true"}`;

/** $1 is the name of the index. It returns no row if another process is about to build it. */
function recordBuild({ schema }: WithLargeTable): string {
  const builds = unfinishedTable(quoteName(schema));
  return `insert into ${builds} (index_name)
    select $1::text
    where not exists (select from ${builds}
      where index_name = $1 and abs(extract(epoch from now() - started_at)) < ${START_SECONDS})
    returning index_name`;
}

/** A role that cannot build must not record builds, which would keep the owner waiting. */
const checkOwner = (set: WithLargeTable): string => `do $$ begin
    if not pg_has_role(
      (select relowner from pg_class where oid = '${largeTableOf(set)}'::regclass), 'usage')
    then
      raise insufficient_privilege using message = 'must be owner of table ${set.largeTable}';
    end if;
  end $$`;

/** A build that is about to commit looks interrupted, so it checks again under the lock. */
const dropInterrupted = (set: WithLargeTable, index: Index): string => `do $$ begin
    if ${isInvalid(set, index)} then
      ${lockTables([{ table: largeTableOf(set) }])};
      ${dropIfInvalid(set, index)};
    end if;
  end $$`;
