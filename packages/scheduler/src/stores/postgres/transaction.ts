// Runs the statements of one call in the caller's transaction, or not at all.
//
// The caller can commit or roll back at any await of the call, and the connection can then begin
// another transaction. Only the server knows in which one a statement arrives. So a call's first
// statement is sent before its first await, and stores a random mark in a transaction-local
// setting. The mark disappears when the transaction ends or an enclosing savepoint is rolled back.
// Without it, later statements do nothing. They raise no SQL error, because that would abort a
// transaction that may be someone else's.

import { randomInt } from "node:crypto";
import { typeError } from "../../errors/errors.ts";
import { type Exec, type Row, type Statement, transactionEnded } from "../database.ts";
import { isRows, storable } from "../sql/base/builder.ts";
import { GUARD, MAIN_QUERY } from "../sql/postgres-dialect.ts";
import { type Connection, connectionOf } from "./libraries.ts";

/** Sends the statements of one store call in the caller's transaction. */
export interface CallerExec extends Exec {
  readonly guard: Guard;
}

interface Guard {
  readonly connection: Connection;
  /**
   * The name of a transaction-local setting, and the random value (mark) that this call stores in
   * it to recognize its transaction. Absent for a connection that did not come from
   * `guardTransaction`.
   */
  readonly mark?: readonly [setting: string, mark: string];
  /**
   * Whether the connection is in a transaction, and not in autocommit mode. It is undefined until
   * the call sends its first statement.
   */
  isInTransaction?: Promise<boolean>;
  /** The transaction's id, which is known once the call has written. */
  xid?: string | undefined;
}

// Each call marks its transaction with a random value in one of 64 settings. A setting keeps only
// its newest 1 000 marks, so that a long transaction does not slow down. About 60 000 calls can
// therefore overlap in one transaction.
const SETTINGS = 64;
const SETTING_LENGTH = 11_000;

/** Builds an SQL condition that sets or tests a call's mark in a transaction-local setting. */
type Condition = (setting: string, mark: string) => string;

const setsMark: Condition = (setting, mark) => `set_config(${setting},
  left(concat(${mark}, ' ', current_setting(${setting}, true)), ${SETTING_LENGTH}), true) <> ''`;
const hasMark: Condition = (setting, mark) =>
  `strpos(current_setting(${setting}, true), ${mark}) > 0`;

const NO_ROWS: Statement = ["select where false", []];

const guards = /* @__PURE__ */ new WeakMap<object, Guard>();

/**
 * Runs `body` at once, with a handle for `transaction` whose statements take effect only in the
 * transaction that is open now, and never in a later one on the same connection.
 */
export async function guardTransaction<T>(
  transaction: unknown,
  body: (transaction: unknown) => Promise<T>,
): Promise<T> {
  let connection: Connection;
  try {
    connection = connectionOf(transaction);
  } catch {
    // Pass an unknown object on, so that the call checks its other arguments before it rejects it.
    return body(transaction);
  }
  const random = randomInt(2 ** 47, 2 ** 48);
  const mark = [`mesh.calls_${random % SETTINGS}`, random.toString(36)] as const;
  const guard: Guard = { connection, mark };
  const guarded = {};
  guards.set(guarded, guard);
  const result = body(guarded);
  // Await the marking statement too, so that a call which fails early leaves no statement running.
  await Promise.allSettled([isInTransaction(guard), result]);
  return result;
}

/** Returns an `Exec` for a caller's transaction. */
export function within(transaction: unknown): CallerExec {
  const guard = guards.get(transaction as object) ?? { connection: connectionOf(transaction) };
  const exec: Exec = (text, values) => execGuarded(guard, [text, values.map(asParameter)]);
  return Object.assign(exec, { guard });
}

export const isCallerExec = (exec: Exec): exec is CallerExec => "guard" in exec;

/** Rejects for a connection in autocommit mode, which cannot hold a row lock. */
export async function checkOpen(exec: Exec): Promise<void> {
  const isMarked = isCallerExec(exec) && exec.guard.mark !== undefined;
  if (await (isMarked ? isInTransaction(exec.guard) : keepsXid(exec))) return;
  throw notOpen();
}

function notOpen(): Error {
  const help = "begin one first, and send every query on its connection";
  return typeError("invalidTransaction", `transaction is not an open transaction: ${help}`);
}

async function keepsXid(exec: Exec): Promise<boolean> {
  const text = "select pg_current_xact_id() as xid";
  const [first] = await exec(text, []);
  const [second] = await exec(text, []);
  return first?.xid === second?.xid;
}

async function execGuarded(guard: Guard, statement: Statement): Promise<readonly Row[]> {
  const { connection, mark } = guard;
  const [text] = statement;
  const canBeGuarded = text.includes(GUARD) || IS_QUERY.test(text);
  if (mark && guard.isInTransaction === undefined && connection.state === "open" && canBeGuarded) {
    // The transaction is known to be open, so the first statement sets the mark itself. The usual
    // enqueue then takes one round trip.
    guard.isInTransaction = Promise.resolve(true);
    return send(guard, statement, setsMark);
  }
  if (mark && !(await isInTransaction(guard))) throw notOpen();
  const check = mark && hasMark;
  if (canBeGuarded) return send(guard, statement, check);
  // A migration or repair cannot contain the guard, so check the mark in a statement before it.
  // Such a statement is harmless even if it then runs in another transaction.
  if (check) await send(guard, NO_ROWS, check);
  return IS_RETURNING.test(text) ? send(guard, statement) : connection.query(...statement);
}

/** Marks the caller's transaction, once per call. Resolves to false if no transaction is open. */
function isInTransaction(guard: Guard): Promise<boolean> {
  guard.isInTransaction ??=
    guard.connection.state === "unknown"
      ? probe(guard)
      : send(guard, NO_ROWS, setsMark).then(() => true);
  return guard.isInTransaction;
}

/**
 * Sets the call's mark, and asks the server whether a transaction is open. If the driver sends a
 * statement without parameters as one message (the simple protocol), its statement and transaction
 * timestamps are equal outside a transaction.
 */
async function probe(guard: Guard): Promise<boolean> {
  const [setting, mark] = guard.mark ?? [];
  const text = `select pg_current_xact_id() as xid,
      statement_timestamp() <> transaction_timestamp() as began_earlier,
      not exists (select from pg_cursors where name = '') as is_one_message
    where ${setsMark(`'${setting}'`, `'${mark}'`)}`;
  const [first = {}] = await send(guard, [text, []]);
  if (first.is_one_message) return first.began_earlier === true;
  // With the extended protocol, the timestamps prove nothing. So ask whether the first statement
  // has already committed, which means autocommit.
  const status = "select pg_xact_status($1::text::xid8) as status";
  return (await send(guard, [status, [first.xid]]))[0]?.status !== "committed";
}

/**
 * Sends a statement on the caller's connection, and rejects if `condition` finds that the
 * transaction has ended. The rows are fetched as one JSON string, because libraries rename columns
 * and decode `bigint` in different ways.
 */
async function send(
  guard: Guard,
  [text, values]: Statement,
  condition?: Condition,
): Promise<readonly Row[]> {
  const holds = condition?.(`$${values.length + 1}::text`, `$${values.length + 2}::text`) ?? "true";
  // Put the condition into the statement's own `where` too, because PostgreSQL runs a write in
  // `with` even if its result is not used.
  const guarded = condition === hasMark ? text.replaceAll(GUARD, () => `and ${holds}`) : text;
  const [row] = await guard.connection.query(
    `${asWithClause(guarded)}
    select case when ${holds} then json_build_array(
      (select json_agg(mesh_row) from mesh_row), pg_current_xact_id_if_assigned())::text
      else '' end as mesh_result`,
    condition ? [...values, ...(guard.mark ?? [])] : values,
  );
  const [result] = Object.values(row ?? {});
  if (typeof result !== "string") {
    throw typeError("invalidTransaction", "transaction.query must return the rows of its query");
  }
  if (result === "") throw transactionEnded();
  const [rows, xid] = JSON.parse(result) as [readonly Row[] | null, string | null];
  guard.xid = xid ?? guard.xid;
  return rows ?? [];
}

const IS_QUERY = /^\s*select\b/;
const IS_RETURNING = /^\s*(insert|update|delete)\b.*\breturning\b/s;

/** A `with` clause that runs the statement, and names its rows `mesh_row`. */
function asWithClause(text: string): string {
  const [clause, query] = text.split(MAIN_QUERY);
  if (query !== undefined) return `${clause}, mesh_row as (${query})`;
  if (IS_QUERY.test(text) || IS_RETURNING.test(text)) return `with mesh_row as (${text})`;
  return `with mesh_write as (${text}), mesh_row as (${NO_ROWS[0]})`;
}

/**
 * Encodes a parameter. A batch of rows becomes one JSON string, which is fastest for both client
 * and server.
 */
export function asParameter(value: unknown): unknown {
  if (!isRows(value)) return storable(value);
  const text = JSON.stringify(value.items);
  // Look for a NUL or lone surrogate, which PostgreSQL rejects. `JSON.stringify` escapes both, so
  // one search of its output finds them.
  const isStorable = !/\\u(0000|d[89a-f])/.test(text);
  return isStorable ? text : JSON.stringify(value.items, (_, inner) => storable(inner));
}
