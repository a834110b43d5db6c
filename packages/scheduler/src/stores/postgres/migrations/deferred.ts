// A migration locks the tables that it alters, and a worker cannot renew its leases meanwhile. So
// the work that reads a large table is deferred until all steps are applied, when it needs no lock.
// While some is left, the table `unfinished_migration` exists.

import { quoteName } from "../../sql/builder.ts";
import { type Index, indexesOf, type Migration } from "../../sql/migrate.ts";

/** The part of a migration that can be deferred. */
export interface Deferrable extends Migration {
  /** Statements that derive rows from the large table. Safe to repeat, also beside writers. */
  readonly backfills?: readonly string[];
}

interface Tables {
  readonly schema: string;
  /** The table that grows without bound. Its indexes are deferred, except for unique ones. */
  readonly largeTable?: string;
  readonly migrations: readonly Deferrable[];
}

/** Up to this size, all deferred work takes about a second. */
const SMALL_BYTES = 16_000_000;

/** It has a row for each index build that was begun. The schema's name is quoted. */
export const unfinishedTable = (schema: string): string => `${schema}.unfinished_migration`;

/** An SQL condition: deferred work is left. The schema's name is quoted. */
export const isUnfinished = (schema: string): string =>
  `(to_regclass('${unfinishedTable(schema)}') is not null)`;

/** An SQL condition: the index exists, and its build has ended. */
export const isBuilt = (schema: string, { name }: Index): string =>
  `exists (select from pg_index where indexrelid = to_regclass('${schema}.${name}')
    and indisvalid)`;

/** An SQL condition: the deferred work is too little to be worth a concurrent build. */
export const isSmall = (set: Tables): string =>
  `pg_relation_size('${largeTableOf(set)}') < ${SMALL_BYTES}`;

/** The name with its quoted schema. */
export const largeTableOf = ({ schema, largeTable }: Tables): string =>
  `${quoteName(schema)}.${largeTable}`;

/** The indexes that are built after the last step, in the order of their migrations. */
export const deferredIndexes = (set: Tables): readonly Index[] =>
  indexesOf(set.migrations).filter(
    ({ table, isUnique }) => table === largeTableOf(set) && !isUnique,
  );

/** The statements of a migration that run under its locks. They record that others are left. */
export function immediateStatements(set: Tables, migration: Deferrable): readonly string[] {
  const { statements, backfills } = migration;
  const deferred = deferredIndexes(set).map(({ create }) => create);
  const immediate = statements.filter((statement) => !deferred.includes(statement));
  if (immediate.length === statements.length && backfills === undefined) return statements;
  return [
    ...immediate,
    // Logical replication ignores an unlogged table, which its subscribers would lack.
    `if not ${isUnfinished(quoteName(set.schema))} then
      create unlogged table ${unfinishedTable(quoteName(set.schema))} (
        index_name text not null,
        started_at timestamptz not null default clock_timestamp());
    end if`,
  ];
}

/** PL/pgSQL that does all deferred work. It blocks writes only if an index is still to be built. */
export function finishingStatements(set: Tables): readonly string[] {
  const schema = quoteName(set.schema);
  // An interrupted concurrent build leaves an invalid index.
  const build = (index: Index): string => `if not ${isBuilt(schema, index)} then
      if to_regclass('${schema}.${index.name}') is not null then
        drop index ${schema}.${index.name};
      end if;
      ${index.create};
    end if`;
  return [
    `drop table ${unfinishedTable(schema)}`,
    ...deferredIndexes(set).map(build),
    ...set.migrations.flatMap(({ backfills = [] }) => backfills),
  ];
}
