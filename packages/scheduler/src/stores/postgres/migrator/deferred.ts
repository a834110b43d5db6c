// A migration locks the tables that it alters, and workers cannot renew their leases meanwhile. So
// index builds and backfills that read a large table are deferred until all steps are applied, when
// they need no such lock. While deferred work is left, the table `unfinished_migration` exists. Its
// SQL comment holds the last step of the release that deferred the work, so that an earlier release
// does not declare that work finished.

import { quoteName } from "../../sql/base/builder.ts";
import { type Index, indexesOf } from "../../sql/base/migrate.ts";
import { isUnfinished, unfinishedTable } from "../schema/schema.ts";
import type { PostgresMigration } from "../upgrades/base/upgrade.ts";
import { lockTables } from "./table-lock.ts";

export interface WithLargeTables {
  readonly schema: string;
  /** The tables that grow without bound. Their indexes are deferred, except for unique ones. */
  readonly largeTables: readonly string[];
  readonly migrations: readonly PostgresMigration[];
}

/**
 * Up to this size of the large tables, all deferred work takes about a second, so it is done in the
 * migration's own transaction.
 */
const SMALL_BYTES = 16_000_000;

/** An SQL condition: deferred work is left, and this release knows all of it. */
export function canFinish({ schema, migrations }: WithLargeTables): string {
  const table = `to_regclass('${unfinishedTable(quoteName(schema))}')`;
  return `(${table} is not null
    and coalesce(obj_description(${table}, 'pg_class')::int, 0) <= ${migrations.length})`;
}

/** An SQL condition: the index exists, and its build has ended. */
export const isBuilt = (set: WithLargeTables, index: Index): string =>
  `exists (select from pg_index
    where indexrelid = to_regclass('${qualifiedName(set, index)}') and indisvalid)`;

/** The names of the large tables, qualified with their quoted schema. */
export const largeTablesOf = ({ schema, largeTables }: WithLargeTables): readonly string[] =>
  largeTables.map((table) => `${quoteName(schema)}.${table}`);

/** The indexes that are built after the last step, in the order of their migrations. */
export const deferredIndexes = (set: WithLargeTables): readonly Index[] =>
  indexesOf(set.migrations).filter(
    ({ table, isUnique }) => largeTablesOf(set).includes(table) && !isUnique,
  );

/**
 * The statements of a migration that run at once, under its table locks. If it has deferred work,
 * they also create the table that records this.
 */
export function immediateStatements(
  set: WithLargeTables,
  migration: PostgresMigration,
): readonly string[] {
  const { statements, backfills } = migration;
  const later = set.migrations.slice(set.migrations.indexOf(migration) + 1);
  // An index that a later migration drops if it exists need not be built at all.
  const isDropped = (index: Index): boolean =>
    later.some((one) =>
      one.statements.includes(`drop index if exists ${qualifiedName(set, index)}`),
    );
  const skipped = [...deferredIndexes(set), ...indexesOf([migration]).filter(isDropped)];
  const deferred = skipped.map(({ create }) => create);
  const immediate = statements.filter((statement) => !deferred.includes(statement));
  if (immediate.length === statements.length && backfills === undefined) return statements;
  const schema = quoteName(set.schema);
  return [
    ...immediate,
    // The table is unlogged so that logical replication ignores it, since subscribers would lack
    // it.
    `if not ${isUnfinished(schema)} then
      create unlogged table ${unfinishedTable(schema)} (
        index_name text not null,
        started_at timestamptz not null default clock_timestamp());
    end if`,
    `comment on table ${unfinishedTable(schema)} is '${set.migrations.length}'`,
  ];
}

/** PL/pgSQL that does all deferred work. It blocks writes only if an index is still to be built. */
export function finishingBlock(set: WithLargeTables, when: "always" | "ifSmall"): string {
  const sizes = largeTablesOf(set).map((table) => `pg_relation_size('${table}')`);
  const isSmall = `${sizes.join(" + ")} < ${SMALL_BYTES}`;
  const indexes = deferredIndexes(set);
  const locks = largeTablesOf(set).map((table) => {
    const built = indexes.filter((one) => one.table === table).map((one) => isBuilt(set, one));
    return { table, when: `not (${["true", ...built].join(" and ")})` };
  });
  const statements = [
    `drop table ${unfinishedTable(quoteName(set.schema))}`,
    lockTables(locks),
    ...indexes.map(
      (index) => `if not ${isBuilt(set, index)} then
      ${dropIfInvalid(set, index)};
      ${index.create};
    end if`,
    ),
    ...set.migrations.flatMap(({ backfills = [] }) => backfills),
  ];
  return `  if ${canFinish(set)}${when === "ifSmall" ? ` and ${isSmall}` : ""} then
    ${statements.join(";\n    ")};
  end if;`;
}

/** An SQL condition: an interrupted concurrent build has left the index unusable. */
export const isInvalid = (set: WithLargeTables, index: Index): string =>
  `to_regclass('${qualifiedName(set, index)}') is not null and not ${isBuilt(set, index)}`;

/**
 * PL/pgSQL that drops the index if an interrupted build left it invalid. The transaction must have
 * locked the index's table.
 */
export const dropIfInvalid = (set: WithLargeTables, index: Index): string =>
  `if ${isInvalid(set, index)} then drop index ${qualifiedName(set, index)}; end if`;

const qualifiedName = ({ schema }: WithLargeTables, { name }: Index): string =>
  `${quoteName(schema)}.${name}`;
