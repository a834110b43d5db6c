// The objects of an up-to-date schema, as `schema.sql` declares them. Every `schema` is quoted.

import { type Index, indexesOf, statementsOf } from "../../sql/base/migrate.ts";
import { SQL_FILES } from "./sql-files.ts";

/** The statements that create the tables of a new database. */
export const schemaStatements = (schema: string): readonly string[] =>
  statementsOf(String(SQL_FILES["schema.sql"]).replace(/(?<!['@])\bmesh\./g, `${schema}.`));

/** The qualified names of the tables that a scheduler writes, its views and its sequences. */
export function relationsOf(
  schema: string,
): Readonly<Record<"tables" | "views" | "sequences", readonly string[]>> {
  const statements = schemaStatements(schema);
  const named = (pattern: RegExp): readonly string[] =>
    statements.flatMap((statement) => pattern.exec(statement)?.[1] ?? []);
  return {
    tables: named(/^create table (\S+)/),
    views: named(/^create view (\S+)/),
    sequences: named(/^create table (\S+) .* as identity/s).map((table) => `${table}_seq_seq`),
  };
}

/** The primary keys and indexes. */
export function expectedIndexes(schema: string): readonly Index[] {
  const statements = schemaStatements(schema);
  const keys = statements.flatMap((statement): Index | [] => {
    const [, table, name, key] =
      /^create table (\S+\.(\w+)) .*(primary key \(.*?\))/s.exec(statement) ?? [];
    if (table === undefined) return [];
    return {
      name: `${name}_pkey`,
      table,
      isUnique: true,
      create: `alter table ${table} add ${key}`,
    };
  });
  return [...keys, ...indexesOf([{ statements }])];
}

/**
 * The name of the table that exists while a migration has deferred work left, with a row for each
 * index build that was begun.
 */
export const unfinishedTable = (schema: string): string => `${schema}.unfinished_migration`;

/** An SQL condition: a migration of any release has left deferred work. */
export const isUnfinished = (schema: string): string =>
  `(to_regclass('${unfinishedTable(schema)}') is not null)`;
