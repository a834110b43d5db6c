import { quoteName } from "../../sql/base/builder.ts";
import type { MigrationTarget } from "../../sql/base/migrate.ts";
import {
  type Deferrable,
  finishingBlock,
  immediateStatements,
  type WithLargeTable,
} from "./deferred.ts";
import { LOCK_MS, lockTables, type TableLock } from "./table-lock.ts";

/**
 * A migration of a PostgreSQL schema. Its fields name objects without the schema. Its statements
 * may use any dollar quote but `$migration$`.
 */
export type PostgresMigration = Deferrable & {
  /**
   * Tables to lock before the migration, besides those that `tablesLockedBy` finds in its
   * statements.
   */
  readonly locks?: readonly string[];
  /**
   * This and the next three fields list the objects that the migration creates, so that a
   * restricted role can be granted privileges on them.
   */
  readonly tables?: readonly string[];
  readonly views?: readonly string[];
  readonly sequences?: readonly string[];
  readonly functions?: readonly string[];
  /**
   * The name of a relation or composite type that the migration creates. Its existence proves that
   * this and all earlier migrations were applied.
   */
  readonly marker?: string;
  /** Functions and triggers. They are created again for a new version, and after a rename. */
  readonly routines?: {
    /** An SQL condition: the installed routines are up to date, and are for this schema name. */
    readonly areCurrent: string;
    /** The statements that install the routines. They are safe to repeat. */
    readonly statements: readonly string[];
  };
} & (
    | { readonly isCompatible?: false }
    // A compatible migration lets the previous release keep working. That release would refuse to
    // start on a step that it does not know, so no step is recorded, and only the object named by
    // `marker` shows that the migration was applied.
    | { readonly isCompatible: true; readonly marker: string }
  );

type Routines = NonNullable<PostgresMigration["routines"]>;

/**
 * A fix for something that an up-to-date schema can lose, such as a revoked privilege after a
 * restore. It locks no table, and a store works without it.
 */
export interface Repair {
  /** An SQL condition: the repair is needed, and this session is allowed to make it. */
  readonly isNeeded: string;
  /** PL/pgSQL that does nothing unless it is needed. */
  readonly statement: string;
}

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
  /** The table that grows without bound, if any: see deferred.ts. */
  readonly largeTable?: string;
  readonly migrations: readonly PostgresMigration[];
  readonly repair?: Repair;
  readonly newer: MigrationTarget["newer"];
}

/**
 * The `MigrationTarget` for these migrations. It applies the missing steps, but does their deferred
 * index builds and backfills only if the large table is still small. `columns` are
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
      const stale = set.migrations.flatMap(({ routines }, i) =>
        routines === undefined ? [] : `case when not (${routines.areCurrent}) then ${i} end`,
      );
      const [row] = yield `select ${[...columns, lastApplied(set)].join(", ")} as step,
        least(${[latestMigration, ...stale].join(", ")}) as current_step`;
      const applied = Number(row?.step);
      return applied > latestMigration
        ? applied
        : Math.min(applied, Number(row?.current_step ?? applied));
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

const hasLargeTable = (set: PostgresMigrations): set is PostgresMigrations & WithLargeTable =>
  set.largeTable !== undefined;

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
  const blocks = set.migrations.map((migration, i) => applyIfPending(set, migration, i + 1));
  if (set.repair !== undefined) blocks.push(`  ${set.repair.statement};`);
  if (hasLargeTable(set)) blocks.push(finishingBlock(set, finishes));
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
  ${lockTables(pendingLocks(set), set.lockTimeoutMs)};
${blocks.join("\n")}
  perform set_config('lock_timeout', previous_lock_timeout, true);
end
$migration$`;
}

/**
 * The statements that grant `role` what it needs to use the tables. Objects are named one by one,
 * because the schema may also hold those of the application.
 */
export function grantStatements(set: PostgresMigrations, role: string): readonly string[] {
  const schema = quoteName(set.schema);
  const declared = (kind: "tables" | "views" | "sequences" | "functions") =>
    set.migrations.flatMap((migration) => migration[kind] ?? []);
  const grant = (privileges: string, name: string): string =>
    `grant ${privileges} ${schema}.${name} to ${quoteName(role)}`;
  const grants = [
    ...declared("views").map((view) => grant("select on", view)),
    ...declared("tables").map((table) => grant("select, insert, update, delete on", table)),
    ...declared("sequences").map((sequence) => grant("update, usage on sequence", sequence)),
    ...declared("functions").map((name) => grant("execute on function", name)),
  ];
  return [
    `grant usage on schema ${schema} to ${quoteName(role)}`,
    grant("select on", set.migrationsTable),
    ...grants.map(ifExists),
  ];
}

/**
 * Wraps a grant so that it ignores a missing object, because grants may run before the upgrade that
 * adds the object.
 */
const ifExists = (grant: string): string =>
  `do 'begin ${grant.replaceAll("'", "''")};
    exception when undefined_table or undefined_function then null; end'`;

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
  const lockedBy = set.migrations.map(tablesLockedBy);
  return [...new Set([...(set.lockOrder ?? []), ...lockedBy.flat()])].flatMap((name) => {
    const lastMigration = lockedBy.findLastIndex((names) => names.includes(name)) + 1;
    if (lastMigration === 0) return [];
    const stale = set.migrations.flatMap(({ routines }, i) =>
      routines !== undefined && lockedBy[i]?.includes(name) ? isStale(set, routines) : [],
    );
    const when = [`applied_step < ${lastMigration}`, ...stale].join(" or ");
    return { table: `${quoteName(set.schema)}.${name}`, when };
  });
}

function applyIfPending(
  set: PostgresMigrations,
  migration: PostgresMigration,
  applied: number,
): string {
  const schema = quoteName(set.schema);
  const record = `insert into ${schema}.${set.migrationsTable}
      select generate_series(1, ${applied}) except select step from ${schema}.${set.migrationsTable}
      on conflict do nothing`;
  const when = (condition: string, statements: readonly string[]): string =>
    `  if ${condition} then
    ${statements.join(";\n    ")};
  end if;`;
  const { isCompatible, routines } = migration;
  const statements = hasLargeTable(set)
    ? immediateStatements(set, migration)
    : migration.statements;
  const once = when(
    `applied_step < ${applied}`,
    isCompatible ? statements : [...statements, record],
  );
  if (routines === undefined) return once;
  return `${once}\n${when(isStale(set, routines), routines.statements)}`;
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
