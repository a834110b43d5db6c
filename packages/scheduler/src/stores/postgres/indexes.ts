import { StoreError } from "../../model/errors.ts";
import type { StoreWarning } from "../notifications.ts";
import { quoteName } from "../sql/builder.ts";
import { type Index, indexesOf } from "../sql/migrate.ts";
import { schedulerMigrations } from "./migrations/list.ts";

/** The error for missing indexes of which one or more is unique. */
export function missingIndexError(
  schema: string,
  missing: readonly Index[],
  cause?: unknown,
): StoreError {
  const reason = `${describe(schema, missing)}, so duplicates cannot be detected`;
  return new StoreError("damaged", reason, rebuild(schema, missing), cause);
}

/** The warning for missing indexes of which none is unique. */
export function missingIndexWarning(schema: string, missing: readonly Index[]): StoreWarning {
  const message = `${describe(schema, missing)}, so some statements read whole tables`;
  return { code: "missingIndex", message: `${message}\nhelp: ${rebuild(schema, missing)}` };
}

/** The indexes and primary keys of an up-to-date schema. */
export function expectedIndexes(schema: string): readonly Index[] {
  const { migrations } = schedulerMigrations(schema);
  const keys = migrations
    .flatMap(({ statements }) => statements)
    .flatMap((statement): Index | [] => {
      const [, table, name] = /^create table (\S+\.(\w+))/.exec(statement) ?? [];
      const [, columns, column] =
        /primary key \((.*?)\)|(\w+) \w+ primary key/.exec(statement) ?? [];
      if (table === undefined || (columns ?? column) === undefined) return [];
      const create = `alter table ${table} add primary key (${columns ?? column})`;
      return { name: `${name}_pkey`, table, isUnique: true, create };
    });
  return [...keys, ...indexesOf(migrations)];
}

export const isKey = ({ name }: Index): boolean => name.endsWith("_pkey");

function describe(schema: string, missing: readonly Index[]): string {
  const names = missing.map(({ name }) => name).join(", ");
  return `the schema ${schema} lacks the ${missing.length > 1 ? "indexes" : "index"} ${names}`;
}

/** A store never builds them itself: on a large table, that would block all writes at a restart. */
function rebuild(schema: string, missing: readonly Index[]): string {
  const statements = missing.flatMap((index) =>
    isKey(index)
      ? index.create
      : [
          // An interrupted build leaves an invalid one.
          `drop index concurrently if exists ${quoteName(schema)}.${index.name}`,
          index.create.replace("index", "index concurrently").replaceAll(/\s+/g, " "),
        ],
  );
  return `run as the owner, one statement at a time: ${statements.join("; ")};`;
}
