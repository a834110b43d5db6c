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
import { type Row, type Run, type Statement, transactionEnded } from "../database.ts";
import { isRows, storable } from "../sql/builder.ts";
import { GUARD, MAIN_QUERY } from "../sql/postgres-dialect.ts";
import { type Connection, connectionOf } from "./libraries.ts";

/** Sends the statements of one store call in the caller's transaction. */
export interface CallerRun extends Run {
  readonly call: Call;
}

interface Call {
  readonly connection: Connection;
  /**
   * The name of a transaction-local setting, and the random value (mark) that this call stores in
   * it to recognize its transaction. Absent for a connection that did not come from `guardCall`.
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

const calls = /* @__PURE__ */ new WeakMap<object, Call>();

/**
 * Runs `work` at once, with a handle for `transaction` whose statements take effect only in the
 * transaction that is open now, and never in a later one on the same connection.
 */
export async function guardCall<T>(
  transaction: unknown,
  work: (transaction: unknown) => Promise<T>,
): Promise<T> {
  let connection: Connection;
  try {
    connection = connectionOf(transaction);
  } catch {
    // Pass an unknown object on, so that the call checks its other arguments before it rejects it.
    return work(transaction);
  }
  const random = randomInt(2 ** 47, 2 ** 48);
  const mark = [`mesh.calls_${random % SETTINGS}`, random.toString(36)] as const;
  const call: Call = { connection, mark };
  const guarded = {};
  calls.set(guarded, call);
  const result = work(guarded);
  // Await the marking statement too, so that a call which fails early leaves no statement running.
  await Promise.allSettled([isInTransaction(call), result]);
  return result;
}

/** Returns a `Run` for a caller's transaction. */
export function within(transaction: unknown): CallerRun {
  const call = calls.get(transaction as object) ?? { connection: connectionOf(transaction) };
  const run: Run = (text, values) => runGuarded(call, [text, values.map(asParameter)]);
  return Object.assign(run, { call });
}

export const isCallerRun = (run: Run): run is CallerRun => "call" in run;

/** Rejects for a connection in autocommit mode, which cannot hold a row lock. */
export async function checkOpen(run: Run): Promise<void> {
  const isMarked = isCallerRun(run) && run.call.mark !== undefined;
  if (await (isMarked ? isInTransaction(run.call) : keepsXid(run))) return;
  throw notOpen();
}

function notOpen(): Error {
  const help = "begin one first, and send every query on its connection";
  return typeError("invalidTransaction", `transaction is not an open transaction: ${help}`);
}

async function keepsXid(run: Run): Promise<boolean> {
  const text = "select pg_current_xact_id() as xid";
  const [first] = await run(text, []);
  const [second] = await run(text, []);
  return first?.xid === second?.xid;
}

async function runGuarded(call: Call, statement: Statement): Promise<readonly Row[]> {
  const { connection, mark } = call;
  const [text] = statement;
  const canBeGuarded = text.includes(GUARD) || IS_QUERY.test(text);
  if (mark && call.isInTransaction === undefined && connection.state === "open" && canBeGuarded) {
    // The transaction is known to be open, so the first statement sets the mark itself. The usual
    // enqueue then takes one round trip.
    call.isInTransaction = Promise.resolve(true);
    return send(call, statement, setsMark);
  }
  if (mark && !(await isInTransaction(call))) throw notOpen();
  const guard = mark && hasMark;
  if (canBeGuarded) return send(call, statement, guard);
  // A migration or repair cannot contain the guard, so check the mark in a statement before it.
  // Such a statement is harmless even if it then runs in another transaction.
  if (guard) await send(call, NO_ROWS, guard);
  return IS_RETURNING.test(text) ? send(call, statement) : connection.query(...statement);
}

/** Marks the caller's transaction, once per call. Resolves to false if no transaction is open. */
function isInTransaction(call: Call): Promise<boolean> {
  call.isInTransaction ??=
    call.connection.state === "unknown"
      ? probe(call)
      : send(call, NO_ROWS, setsMark).then(() => true);
  return call.isInTransaction;
}

/**
 * Sets the call's mark, and asks the server whether a transaction is open. If the driver sends a
 * statement without parameters as one message (the simple protocol), its statement and transaction
 * timestamps are equal outside a transaction.
 */
async function probe(call: Call): Promise<boolean> {
  const [setting, mark] = call.mark ?? [];
  const text = `select pg_current_xact_id() as xid,
      statement_timestamp() <> transaction_timestamp() as began_earlier,
      not exists (select from pg_cursors where name = '') as is_one_message
    where ${setsMark(`'${setting}'`, `'${mark}'`)}`;
  const [first = {}] = await send(call, [text, []]);
  if (first.is_one_message) return first.began_earlier === true;
  // With the extended protocol, the timestamps prove nothing. So ask whether the first statement
  // has already committed, which means autocommit.
  const status = "select pg_xact_status($1::text::xid8) as status";
  return (await send(call, [status, [first.xid]]))[0]?.status !== "committed";
}

/**
 * Sends a statement on the caller's connection, and rejects if `condition` finds that the
 * transaction has ended. The rows are fetched as one JSON string, because libraries rename columns
 * and decode `bigint` in different ways.
 */
async function send(
  call: Call,
  [text, values]: Statement,
  condition?: Condition,
): Promise<readonly Row[]> {
  const holds = condition?.(`$${values.length + 1}::text`, `$${values.length + 2}::text`) ?? "true";
  // Put the condition into the statement's own `where` too, because PostgreSQL runs a write in
  // `with` even if its result is not used.
  const guarded = condition === hasMark ? text.replaceAll(GUARD, () => `and ${holds}`) : text;
  const [row] = await call.connection.query(
    `${asWithClause(guarded)}
    select case when ${holds} then json_build_array(
      (select json_agg(mesh_row) from mesh_row), pg_current_xact_id_if_assigned())::text
      else '' end as mesh_result`,
    condition ? [...values, ...(call.mark ?? [])] : values,
  );
  const [result] = Object.values(row ?? {});
  if (typeof result !== "string") {
    throw typeError("invalidTransaction", "transaction.query must return the rows of its query");
  }
  if (result === "") throw transactionEnded();
  const [rows, xid] = JSON.parse(result) as [readonly Row[] | null, string | null];
  call.xid = xid ?? call.xid;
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
