import type { Row } from "../database.ts";
import { isRows, storable } from "../sql/base/builder.ts";

/** The methods that the store needs from `node:sqlite` or a compatible driver. */
export interface SqliteDatabase {
  prepare(text: string): {
    all(...values: unknown[]): unknown[];
    run(...values: unknown[]): unknown;
  };
  exec(text: string): unknown;
  close(): unknown;
}

/** Sends a prepared statement with its values. */
export interface Send {
  (values: readonly unknown[]): readonly Row[];
  /**
   * Frees the statement. Until then, `bun:sqlite` keeps even a closed connection's files and locks.
   */
  finalize(): void;
}

/**
 * A parameter whose value the unary plus hides from the query planner. Otherwise SQLite recompiles
 * the statement for each new value that could change its plan, such as a limit, which can cost ten
 * times as much as running it.
 */
const PARAMETER = "+?";

/**
 * Prepares a statement of the SQL that is shared with PostgreSQL, by turning each `$1` and
 * `i."field"` into a parameter. For a batch it runs once per row, which without a network is faster
 * than unpacking the rows in SQL. A batch write without a `returning` clause returns the input rows
 * that changed something.
 */
export function prepare(database: SqliteDatabase, text: string): Send {
  /**
   * Where each parameter's value comes from: a field of the batch's row, or an index in `values`.
   */
  const sources: (string | number)[] = [];
  const statement = portableStatement(
    database,
    text.replace(/\bi\."(\w+)"|\$(\d+)/g, (_, field: string | undefined, position: string) => {
      sources.push(field ?? Number(position) - 1);
      return PARAMETER;
    }),
  );
  const isQuery = isRead(text) || /^pragma\b|\breturning\b/.test(text);
  const sendOne = (values: readonly unknown[], item?: Row): readonly Row[] => {
    const bound = sources.map((source) =>
      asValue(database, typeof source === "number" ? values[source] : item?.[source]),
    );
    if (isQuery) return statement.all(...bound) as Row[];
    const { changes } = statement.run(...bound) as { changes: number };
    return item !== undefined && changes > 0 ? [item] : [];
  };
  const send = (values: readonly unknown[]): readonly Row[] => {
    const [rows] = values;
    if (!isRows(rows)) return sendOne(values);
    return (rows.items as readonly Row[]).flatMap((item) => sendOne(values, item));
  };
  return Object.assign(send, { finalize: () => void statement.finalize?.() });
}

/** Prepares a statement, with a slower replacement for `octet_length` on SQLite before 3.43. */
function portableStatement(database: SqliteDatabase, text: string): DriverStatement {
  try {
    return plainStatement(database, text);
  } catch (error) {
    if (!String(error).includes("no such function: octet_length")) throw error;
    const replaced = text.replace(/octet_length\(([\w.]+)\)/g, "length(cast($1 as blob))");
    return plainStatement(database, replaced);
  }
}

/** Whether a statement is certain to write nothing. */
export const isRead = (text: string): boolean =>
  /^\s*select\b/.test(text) ||
  (/^\s*with\b/.test(text) && !/\b(insert|update|delete|replace)\b/i.test(text));

/** Prepares, runs and frees a statement, and returns its rows. */
export function query(
  database: SqliteDatabase,
  text: string,
  ...values: unknown[]
): readonly Row[] {
  const statement = plainStatement(database, text);
  try {
    return statement.all(...values) as Row[];
  } finally {
    statement.finalize?.();
  }
}

/**
 * Runs statements one by one, and stops at the first error. They are not joined into one script,
 * because `bun:sqlite` would report only the error of its last statement.
 */
export function execEach(database: SqliteDatabase, statements: readonly string[]): void {
  for (const statement of statements) database.exec(statement);
}

/** A prepared statement, with the methods that only some drivers have. */
interface DriverStatement extends ReturnType<SqliteDatabase["prepare"]> {
  safeIntegers?(isOn: boolean): unknown;
  setReadBigInts?(isOn: boolean): unknown;
  setReturnArrays?(isOn: boolean): unknown;
  finalize?(): unknown;
}

/** A statement that returns objects and numbers, whatever the connection's defaults are. */
function plainStatement(database: SqliteDatabase, text: string): DriverStatement {
  const statement: DriverStatement = database.prepare(text);
  statement.safeIntegers?.(false);
  statement.setReadBigInts?.(false);
  statement.setReturnArrays?.(false);
  return statement;
}

const BYTE_ORDER_MARK = "\ufeff";
const SWAPPED_MARK = "\ufffe";

function asValue(database: SqliteDatabase, value: unknown): unknown {
  if (typeof value === "boolean") return Number(value);
  if (typeof value !== "string") return value ?? null;
  const hasMark = value[0] === BYTE_ORDER_MARK || value[0] === SWAPPED_MARK;
  return storable(hasMark && consumesMark(database) ? BYTE_ORDER_MARK + value : value);
}

/**
 * Whether binding a string drops its leading byte order mark. `bun:sqlite` binds UTF-16, so SQLite
 * removes the mark and takes it as the byte order of the rest. Only strings with a mark are probed;
 * binding bytes instead would need a conversion around every parameter of every statement.
 */
const consumesMark = (database: SqliteDatabase): boolean =>
  query(database, "select 1 where length(?) = 0", BYTE_ORDER_MARK).length > 0;

export const hasTable = (database: SqliteDatabase, name: string): boolean =>
  query(database, `select 1 from pragma_table_info('${name}')`).length > 0;
