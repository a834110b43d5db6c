import type { Row } from "../database.ts";
import { isRows, storable } from "../sql/builder.ts";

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
  /** `bun:sqlite` keeps a closed connection's files and locks until its statements are freed. */
  finalize(): void;
}

/** Stands for the rows in a statement, whose values become parameters. */
export const ONE_ROW = "(select 1)";

/**
 * SQLite compiles a statement again for each new value of a parameter that could change its plan,
 * such as a limit. That can cost ten times the statement itself. A plus sign hides the value.
 */
const PARAMETER = "+?";

/** A batch write returns fields of its own input, so this clause can be dropped. */
const RETURNING = /\breturning [\w., ]+$/;
const UPDATE_FROM = /^(update .*) from \(select 1\) i\s+where /s;
/**
 * For a table with triggers, SQLite copies each page that a statement changes, in case it has to
 * undo it. `or fail` saves that. The write of a single Job fails before it has changed a page, and
 * a batch that fails is rolled back with its transaction or savepoint.
 */
const JOB_WRITE = /^(update|insert)(?= (into )?mesh_jobs\b)/;
/** An insert that cannot skip a row and returns nothing. */
const PLAIN_INSERT =
  /^(insert (?:or fail )?into .*)\s+select (.*) from \(select 1\) i where true$/s;
/** The rows of such an insert per call, because a call costs more than its rows. */
const ROWS_PER_INSERT = 16;

/**
 * Prepares a statement of the shared SQL. A batch runs it once per row, which in this process is
 * faster than unpacking the rows in SQL. Its count of changes stands in for `returning`.
 */
export function prepare(database: SqliteDatabase, text: string, given: readonly unknown[]): Send {
  const ofRows = isRows(given[0]);
  /** For each parameter the field of a row, or the position among the values. */
  const sources: (string | number)[] = [];
  const own = ofRows
    ? text.replace(RETURNING, "").replace(UPDATE_FROM, "$1 where ").replace(JOB_WRITE, "$1 or fail")
    : text;
  const statement = portableStatement(
    database,
    own.replace(/\bi\."(\w+)"|\$(\d+)/g, (_, field: string | undefined, position: string) => {
      sources.push(field ?? Number(position) - 1);
      return PARAMETER;
    }),
  );
  const isQuery = /^(select|with|pragma)\b|\breturning\b/.test(own);
  const valuesOf = (values: readonly unknown[], item: Row = {}) =>
    sources.map((source) =>
      asValue(database, typeof source === "number" ? values[source] : item[source]),
    );
  const [, into, one] = PLAIN_INSERT.exec(own) ?? [];
  const isPlain = into !== undefined && sources.every((source) => typeof source === "string");
  const row = `(${one?.replace(/i\."\w+"/g, "?")})`;
  const rowsAtOnce = Array<string>(ROWS_PER_INSERT).fill(row).join(", ");
  const together = isPlain ? plainStatement(database, `${into} values ${rowsAtOnce}`) : undefined;
  const sendOne = (values: readonly unknown[], item: Row): readonly Row[] => {
    if (isQuery) return statement.all(...valuesOf(values, item)) as Row[];
    const { changes } = statement.run(...valuesOf(values, item)) as { changes: number };
    return changes > 0 ? [item] : [];
  };
  const send = (values: readonly unknown[]): readonly Row[] => {
    const [rows] = values;
    if (isRows(rows)) {
      const items = rows.items as readonly Row[];
      let sent = 0;
      for (
        ;
        together !== undefined && sent + ROWS_PER_INSERT <= items.length;
        sent += ROWS_PER_INSERT
      ) {
        const some = items.slice(sent, sent + ROWS_PER_INSERT);
        together.run(...some.flatMap((item) => valuesOf(values, item)));
      }
      return [
        ...items.slice(0, sent),
        ...items.slice(sent).flatMap((item) => sendOne(values, item)),
      ];
    }
    if (isQuery) return statement.all(...valuesOf(values)) as Row[];
    statement.run(...valuesOf(values));
    return [];
  };
  const finalize = (): void => {
    statement.finalize?.();
    together?.finalize?.();
  };
  return Object.assign(send, { finalize });
}

/** SQLite has `octet_length` from 3.43 on. Its replacement reads the whole string. */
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

/** The rows of a statement that runs once. */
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
 * Stops at the first error. Given a script, `bun:sqlite` reports only that of its last statement.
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

/** `bun:sqlite` binds UTF-16, so SQLite removes a leading mark and decodes the rest by it. */
const consumesMark = (database: SqliteDatabase): boolean =>
  query(database, "select 1 where length(?) = 0", BYTE_ORDER_MARK).length > 0;
