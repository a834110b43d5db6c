// Builds the deferred indexes of a migration concurrently. Two such builds on one table deadlock,
// and no lock can be held across one behind a pooler. So a process records each build before it
// starts, and the others wait while that record is recent or a build holds the table.

import type { Run } from "../database.ts";
import { quoteName } from "../sql/builder.ts";
import type { Index } from "../sql/migrate.ts";
import {
  deferredIndexes,
  isBuilt,
  isUnfinished,
  largeTableOf,
  unfinishedTable,
} from "./migrations/deferred.ts";
import {
  lockTable,
  migrationLock,
  migrationStatement,
  type PostgresMigrations,
} from "./migrations/script.ts";

/** What a process does after its transaction has committed. */
export type Next =
  | { readonly kind: "build"; readonly statement: string }
  | { readonly kind: "wait" | "done" };

/** How long a recorded build may take to lock its table. */
const START_SECONDS = 5;

/** Whether a migration has left deferred work. */
export async function hasDeferredWork(run: Run, { schema }: PostgresMigrations): Promise<boolean> {
  const [row] = await run(`select ${isUnfinished(quoteName(schema))} as is_unfinished`, []);
  return row?.is_unfinished === true;
}

/** Claims the next index build, or ends the migration if none is left. It needs a transaction. */
export async function advance(run: Run, set: PostgresMigrations): Promise<Next> {
  await run(`select ${migrationLock(set)}`, []);
  // Reading the catalog refreshes its cache after the wait.
  await run("select from pg_namespace limit 1", []);
  if (!(await hasDeferredWork(run, set))) return { kind: "done" };
  // Read first: a build that ends after this must not be taken for an interrupted one.
  const isTableBusy = (await run(listBuilders(set), [])).length > 0;
  const index = await firstMissing(run, set);
  if (index === undefined) {
    await run(migrationStatement(set), []);
    return { kind: "done" };
  }
  if (isTableBusy || (await run(recordBuild(set), [index.name])).length === 0) {
    return { kind: "wait" };
  }
  await run(dropInterrupted(set, index), []);
  return { kind: "build", statement: index.create.replace("index", "index concurrently") };
}

async function firstMissing(run: Run, set: PostgresMigrations): Promise<Index | undefined> {
  const indexes = deferredIndexes(set);
  const checks = indexes.map(
    (index) => `${isBuilt(quoteName(set.schema), index)} as ${index.name}`,
  );
  const [built = {}] = await run(`select ${checks.join(", ")}`, []);
  return indexes.find(({ name }) => !built[name]);
}

/** Autovacuum takes the same lock as a build, but has no user, and yields. */
const listBuilders = (set: PostgresMigrations): string => `select pid
  from pg_locks join pg_stat_activity using (pid)
  where relation = '${largeTableOf(set)}'::regclass and datname = current_database()
    and mode = 'ShareUpdateExclusiveLock' and usesysid is not null`;

/** $1 is the name of the index. It returns no row if another process is about to build it. */
function recordBuild({ schema }: PostgresMigrations): string {
  const builds = unfinishedTable(quoteName(schema));
  return `insert into ${builds} (index_name)
    select $1::text
    where not exists (select from ${builds}
      where index_name = $1 and abs(extract(epoch from now() - started_at)) < ${START_SECONDS})
    returning index_name`;
}

/** An interrupted build leaves an invalid index. */
function dropInterrupted(set: PostgresMigrations, { name }: Index): string {
  const index = `${quoteName(set.schema)}.${name}`;
  return `do $$ begin
    if to_regclass('${index}') is not null then
      ${lockTable(largeTableOf(set)).join(";\n      ")};
      drop index ${index};
    end if;
  end $$`;
}
