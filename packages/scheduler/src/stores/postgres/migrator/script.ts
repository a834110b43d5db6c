import { quoteName } from "../../sql/base/builder.ts";
import type { MigrationTarget } from "../../sql/base/migrate.ts";
import type { Repair } from "../routines/call-privileges.ts";
import type { Routines } from "../routines/install.ts";
import type { PostgresMigration } from "../upgrades/base/upgrade.ts";
import { finishingBlock, immediateStatements, type WithLargeTables } from "./deferred.ts";
import { LOCK_MS, lockTables, type TableLock } from "./table-lock.ts";

/** The migrations of one set of tables. The names must be safe inside a string literal. */
export interface PostgresMigrations {
  readonly schema: string;
  /** The table that records applied steps. */
  readonly migrationsTable: string;
  /** Names the advisory lock that serializes migrations. All releases must use the same. */
  readonly lockKey: string;
  /** The wait for a table lock; `LOCK_MS` if absent. */
  readonly lockTimeoutMs?: number;
  /** The order in which running processes usually take the tables. Others are locked last. */
  readonly lockOrder?: readonly string[];
  /** The tables that grow without bound, if any: see deferred.ts. */
  readonly largeTables?: readonly string[];
  /** The statements that a new database gets in place of all migrations, if any. */
  readonly newTables?: readonly string[] | undefined;
  readonly migrations: readonly PostgresMigration[];
  /** They are installed after the last migration, because they need the columns of all. */
  readonly routines?: Routines | undefined;
  readonly repair?: Repair;
  readonly newer: MigrationTarget["newer"];
}

/**
 * The `MigrationTarget` for these migrations. It applies the missing steps, but does their deferred
 * index builds and backfills only if the large tables are still small. `columns` are
 * selected along with the applied step, to save the caller a round trip.
 */
export function postgresTarget(
  set: PostgresMigrations,
  columns: readonly string[] = [],
): MigrationTarget {
  const latestMigration = set.migrations.length;
  return {
    latestMigration,
    newer: set.newer,
    *readApplied() {
      const [steps] = yield `select ${exists(set, set.migrationsTable)} as present`;
      if (!steps?.present) return 0;
      const [row] = yield `select ${[...columns, lastApplied(set)].join(", ")} as step,
        ${set.routines?.areCurrent ?? true} as has_routines`;
      const applied = Number(row?.step);
      // Outdated routines count as a missing last step.
      return applied === latestMigration && !row?.has_routines ? applied - 1 : applied;
    },
    // The step is not passed on, because the statement reads it again under the migration lock.
    upgradeFrom: () => [upgradeStatement(set, "ifSmall")],
  };
}

/** One atomic statement that applies the missing steps and does all deferred work. */
export const migrationStatement = (set: PostgresMigrations): string =>
  upgradeStatement(set, "always");

/** The SQL call that takes the advisory lock which serializes migrations, until commit. */
export const migrationLock = ({ lockKey }: PostgresMigrations): string =>
  `pg_advisory_xact_lock(hashtext('${lockKey}'))`;

const hasLargeTables = (set: PostgresMigrations): set is PostgresMigrations & WithLargeTables =>
  set.largeTables !== undefined;

/** Refuses a first installation in a database that could not store every string. */
const REQUIRE_UTF8 = `if applied_step = 0 and current_setting('server_encoding') <> 'UTF8' then
    raise exception 'the database % has the encoding %, but Mesh needs UTF8: use one made with %',
      current_database(), current_setting('server_encoding'),
      'createdb --encoding=UTF8 --locale=C --template=template0 NAME';
  end if`;

/**
 * Builds the `do` block that applies all missing steps. `finishes` says when it also does their
 * deferred work. The block restores the settings that it changes.
 */
function upgradeStatement(set: PostgresMigrations, finishes: "always" | "ifSmall"): string {
  const schema = quoteName(set.schema);
  const blocks = [
    ...createIfNew(set),
    `  ${lockTables(pendingLocks(set), set.lockTimeoutMs)};`,
    ...set.migrations.map((migration, i) => applyIfPending(set, migration, i + 1)),
    ...installIfStale(set),
  ];
  if (set.repair !== undefined) blocks.push(`  ${set.repair.statement};`);
  if (hasLargeTables(set)) blocks.push(finishingBlock(set, finishes));
  return `do $migration$
declare
  applied_step int;
  previous_lock_timeout text := current_setting('lock_timeout');
begin
  perform ${migrationLock(set)};
  perform set_config('lock_timeout', '${set.lockTimeoutMs ?? LOCK_MS}', true);
  -- Reading the catalog also refreshes its cache after the wait for another migration.
  perform from pg_namespace where nspname = '${set.schema}';
  if not found and to_regnamespace('${schema}') is null then
    create schema ${schema};
  end if;
  create table if not exists ${schema}.${set.migrationsTable} (step int primary key);
  applied_step := ${lastApplied(set)};
  ${REQUIRE_UTF8};
${blocks.join("\n")}
  perform set_config('lock_timeout', previous_lock_timeout, true);
end
$migration$`;
}

/**
 * Patterns for the commands that lock a table or view against writes. Each ends before its name.
 */
const ALTERING = [
  "(?:alter|drop) table",
  "create or replace view",
  "create (?:unique )?index \\w+ on",
  "(?:create|drop) trigger .*? on",
];
const ALTERS = /* @__PURE__ */ new RegExp(
  `^(?:${ALTERING.join("|")})\\s+(?:if exists )?[^\\s.]+\\.(\\w+)`,
  "s",
);

/** The tables and views that must be locked before the migration, if they exist by then. */
export const tablesLockedBy = ({
  locks = [],
  statements,
}: PostgresMigration): readonly string[] => [
  ...locks,
  ...statements.flatMap((statement) => ALTERS.exec(statement)?.[1] ?? []),
];

/**
 * The table locks of all pending migrations, which are taken before the first one runs. Taking them
 * step by step would deadlock with workers, and a timeout would waste the earlier steps.
 */
function pendingLocks(set: PostgresMigrations): readonly TableLock[] {
  const { migrations, routines, lockOrder = [] } = set;
  const lockedBy = migrations.map(tablesLockedBy);
  const names = new Set([...lockOrder, ...lockedBy.flat(), ...(routines?.tables ?? [])]);
  return [...names].flatMap((name) => {
    const lastMigration = lockedBy.findLastIndex((locked) => locked.includes(name)) + 1;
    const reasons = [
      ...(lastMigration > 0 ? [`applied_step < ${lastMigration}`] : []),
      ...(routines?.tables.includes(name) ? [isStale(set, routines)] : []),
    ];
    if (reasons.length === 0) return [];
    return { table: `${quoteName(set.schema)}.${name}`, when: reasons.join(" or ") };
  });
}

/** The block that creates the tables of a new database, after which no migration is pending. */
function createIfNew(set: PostgresMigrations): readonly string[] {
  if (set.newTables === undefined) return [];
  const { length } = set.migrations;
  const statements = [...set.newTables, recordSteps(set, length), `applied_step := ${length}`];
  return [when("applied_step = 0", statements)];
}

function applyIfPending(
  set: PostgresMigrations,
  migration: PostgresMigration,
  step: number,
): string {
  const statements = hasLargeTables(set)
    ? immediateStatements(set, migration)
    : migration.statements;
  const recorded = migration.isCompatible ? statements : [...statements, recordSteps(set, step)];
  return when(`applied_step < ${step}`, recorded);
}

/** The blocks that install the routines, and then run the conversions of pending migrations. */
function installIfStale(set: PostgresMigrations): readonly string[] {
  const { migrations, routines } = set;
  if (routines === undefined) return [];
  return [
    when(isStale(set, routines), routines.statements),
    ...migrations.flatMap(({ conversions }, i) =>
      conversions === undefined ? [] : when(`applied_step <= ${i}`, conversions(routines.nameOf)),
    ),
  ];
}

const when = (condition: string, statements: readonly string[]): string =>
  `  if ${condition} then
    ${statements.join(";\n    ")};
  end if;`;

function recordSteps({ schema, migrationsTable }: PostgresMigrations, last: number): string {
  const table = `${quoteName(schema)}.${migrationsTable}`;
  return `insert into ${table}
      select generate_series(1, ${last}) except select step from ${table}
      on conflict do nothing`;
}

const isStale = ({ migrations }: PostgresMigrations, { areCurrent }: Routines): string =>
  `applied_step <= ${migrations.length} and not (${areCurrent})`;

/**
 * An SQL expression for the last applied step: the highest that is recorded, or whose `marker`
 * object exists. Markers are needed because the steps table is empty after a truncation or a
 * schema-only restore, and in a snapshot taken before the migration. Only the last marker matters,
 * so the others may be dropped.
 */
function lastApplied(set: PostgresMigrations): string {
  const recorded = `(select max(step) from ${quoteName(set.schema)}.${set.migrationsTable})`;
  const marked = set.migrations.flatMap(({ marker }, i) =>
    marker === undefined ? [] : `case when ${exists(set, marker)} then ${i + 1} end`,
  );
  return `greatest(0, ${[recorded, ...marked].join(",\n    ")})`;
}

const exists = ({ schema }: PostgresMigrations, name: string): string =>
  `to_regclass('${quoteName(schema)}.${name}') is not null`;
