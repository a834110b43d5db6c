import type { Columns, Row } from "@mesh/scheduler/control-plane";
import type { Database } from "./tables.ts";

// Maps records to the rows of the fleet's own tables.

/** Selects each column under the name of its field. */
export function selectList(columns: Columns, alias?: string): string {
  const prefix = alias === undefined ? "" : `${alias}.`;
  return columns.map(([field, column]) => `${prefix}${column} as "${field}"`).join(", ");
}

/** Inserts the batch in parameter `$1`. SQLite needs the `where` before an `on conflict`. */
export function insertRows({ rows }: Database, table: string, columns: Columns): string {
  const names = columns.map(([, column]) => column).join(", ");
  const values = columns.map(([field]) => `i."${field}"`).join(", ");
  return `insert into ${table} (${names}) select ${values} from ${rows(columns)} i where true`;
}

/** Converts a row of `selectList`, omitting null fields. */
export function fromRow<T>(columns: Columns, row: Row): T {
  const record: Record<string, unknown> = {};
  for (const [field, , type] of columns) {
    if (row[field] !== null) record[field] = type === "boolean" ? Boolean(row[field]) : row[field];
  }
  return record as T;
}

/** A table's name without its schema, as `on conflict` refers to it. */
export const unqualified = (table: string): string => table.replace(/^.*\./, "");
