// Runs calls in a caller's transaction, and detects when that transaction has ended. A connection
// outlives its transactions, and SQLite gives them no id. So a call sets a savepoint, which
// disappears with a commit, a rollback or the end of an enclosing savepoint.

import { randomUUID } from "node:crypto";
import { typeError } from "../../errors/errors.ts";
import { isSameCopy, type SqliteDriver } from "./driver.ts";
import { realPath } from "./inodes.ts";
import { execEach, query, type SqliteDatabase } from "./statement.ts";

/** The fields by which the transactions of query builders are recognized. */
interface Builder {
  readonly prepare?: unknown;
  /** Drizzle's transaction has `session` and `rollback`. */
  readonly session?: { readonly client?: unknown };
  readonly rollback?: unknown;
  /** Knex's transaction has `client` and `isCompleted`. */
  readonly client?: { readonly acquireConnection?: () => Promise<unknown> };
  readonly isCompleted?: () => boolean;
  /** Only Kysely's transaction has this method. */
  readonly withoutPlugins?: unknown;
}

/**
 * The connection under a Drizzle transaction, or a promise of it for Knex. Throws if that
 * transaction has ended, and for Kysely, which hides its connection. Other values are unchanged.
 */
export function underlying(transaction: unknown): unknown {
  const builder = Object(transaction) as Builder;
  if (builder.prepare !== undefined) return transaction;
  if (builder.withoutPlugins !== undefined) {
    throw refusal(
      "of Kysely does not expose its SQLite connection\n" +
        "help: inside the same callback, pass { transaction: database }, the connection in " +
        "new SqliteDialect({ database }): the call still commits or rolls back with Kysely",
    );
  }
  const drizzleClient = builder.rollback === undefined ? undefined : builder.session?.client;
  if (drizzleClient !== undefined && !isInTransaction(connectionOf(drizzleClient))) {
    throw refusal(
      "of Drizzle has ended: on SQLite, an async callback commits at its first await\n" +
        "help: enqueue in a synchronous callback, and await the result after it",
    );
  }
  if (builder.client?.acquireConnection === undefined)
    return builder.session?.client ?? transaction;
  if (builder.isCompleted?.() === false) return builder.client.acquireConnection();
  throw refusal(
    "is not an open Knex transaction: pass the tx of db.transaction(async (tx) => ...)",
  );
}

/** Returns a caller's transaction as a connection; throws if it is something else. */
function connectionOf(transaction: unknown): SqliteDatabase {
  const own = transaction as SqliteDatabase | null;
  if (typeof own?.prepare !== "function" || typeof own.exec !== "function") {
    throw refusal(
      "must be the connection that your transaction runs on, or the tx of Drizzle or Knex\n" +
        "help: if your library hides its SQLite connection, enqueue after the commit, with an id",
    );
  }
  if (isClosed(own)) {
    throw refusal("is a closed connection: await the call before you commit and close");
  }
  return own;
}

function isClosed(own: SqliteDatabase): boolean {
  const state = own as unknown as Record<string, unknown>;
  try {
    // `bun:sqlite` has no `isOpen` flag, but this getter throws on a closed connection.
    Reflect.get(own, "inTransaction");
    return state.isOpen === false || state.open === false;
  } catch {
    return true;
  }
}

/** Throws unless the connection writes to the tables at `path` with the driver's copy of SQLite. */
export function checkConnection(own: SqliteDatabase, driver: SqliteDriver, path: string): void {
  const databases = query(own, "pragma database_list");
  if (!Array.isArray(databases)) {
    throw refusal("must be a connection of a synchronous SQLite driver, such as node:sqlite");
  }
  const found = databases.length > 1 && databases.find(({ name }) => hasTables(own, name));
  const file = String((found || databases[0])?.file);
  if (file === "" || realPath(file) !== realPath(withoutUri(path))) {
    throw refusal(
      `is a connection to ${file || "a private in-memory database"}, ` +
        `but the store uses ${path}: open the same file in both`,
    );
  }
  if (!isSameCopy(driver, own)) {
    throw refusal(
      "comes from a second copy of SQLite, which ignores the store's locks: " +
        "pass your connection's class as the driver, sqliteStore(file, { driver })",
    );
  }
}

/** Throws if the connection commits each statement by itself. */
export function checkInTransaction(own: SqliteDatabase): void {
  if (!isInTransaction(own)) throw refusal("is not an open transaction: begin one first");
}

export function isInTransaction(own: SqliteDatabase): boolean {
  const { isTransaction, inTransaction } = own as unknown as Record<string, unknown>;
  const reported = isTransaction ?? inTransaction;
  if (typeof reported === "boolean") return reported;
  // A wrapper may have neither flag. `begin` fails in an open transaction.
  try {
    execEach(own, ["begin", "commit"]);
    return false;
  } catch {
    return true;
  }
}

/** Undoes all writes of `body` if it throws, whether or not a transaction is open. */
export function atomically<T>(own: SqliteDatabase, body: () => T): T {
  own.exec("savepoint mesh_batch");
  try {
    const result = body();
    own.exec("release mesh_batch");
    return result;
  } catch (error) {
    try {
      execEach(own, ["rollback to mesh_batch", "release mesh_batch"]);
    } catch {
      // SQLite has rolled back the whole transaction, as it does when the disk is full.
    }
    throw error;
  }
}

/** Whether the main or attached database with this name has Mesh's tables. */
export function hasTables(own: SqliteDatabase, database: string): boolean {
  const schema = `"${database.replaceAll('"', '""')}".sqlite_master`;
  return query(own, `select 1 from ${schema} where name = 'mesh_jobs'`).length > 0;
}

function withoutUri(path: string): string {
  const [, encoded] = /^file:([^?#]*)/.exec(path) ?? [];
  return encoded === undefined ? path : decodeURIComponent(encoded);
}

const refusal = (reason: string) => typeError("invalidTransaction", `transaction ${reason}`);

/**
 * A caller's connection, tied to the transaction in which one call began. The call passes it to the
 * store as its `transaction`.
 */
interface Binding {
  readonly connection: SqliteDatabase;
  /** Whether the call's transaction is still open; `unwatched` until the call first awaits. */
  state: "unwatched" | "open" | "ended";
  hasWritten: boolean;
}

/** A savepoint, and the pending calls whose transaction is still open as long as it exists. */
interface Marker {
  readonly name: string;
  readonly bindings: Set<Binding>;
}

const bindings = /* @__PURE__ */ new WeakSet<object>();
/** The savepoints that pending calls have set on each connection, oldest first. */
const markers = /* @__PURE__ */ new WeakMap<SqliteDatabase, Marker[]>();

/** Runs `call` at once. Its writes are refused once the current transaction has ended. */
export async function bindTransaction<T>(
  connection: SqliteDatabase,
  call: (transaction: unknown) => Promise<T>,
): Promise<T> {
  const binding: Binding = { connection, state: "unwatched", hasWritten: false };
  bindings.add(binding);
  const result = call(binding);
  if (binding.state === "ended" || !isInTransaction(connection)) return result;
  binding.state = "open";
  const name = `mesh_${randomUUID().replaceAll("-", "")}`;
  const pending = markers.get(connection) ?? [];
  pending.push({ name, bindings: new Set([binding]) });
  markers.set(connection, pending);
  try {
    connection.exec(`savepoint ${name}`);
  } catch {
    // Without its savepoint, the call is refused at its next statement.
  }
  try {
    return await result;
  } finally {
    for (const marker of markers.get(connection) ?? []) marker.bindings.delete(binding);
    renewMarkers(connection);
  }
}

/** The connection of a `transaction`, whether or not it is bound to a call. */
export const unbound = (transaction: unknown): SqliteDatabase =>
  connectionOf(isBinding(transaction) ? transaction.connection : transaction);

/**
 * Throws if the transaction in which the call began has ended, unless the statement is a read and
 * the call has already written.
 */
export function checkStillOpen(transaction: unknown, text: string): void {
  if (!isBinding(transaction)) return;
  const isRead = text.trimStart().startsWith("select");
  // A read after the call's write is allowed: it only fetches the existing Job with the same id.
  if (isRead && transaction.hasWritten) return;
  if (transaction.state === "open") renewMarkers(transaction.connection);
  if (transaction.state === "ended") throw endedEarly();
  transaction.hasWritten ||= !isRead;
}

/**
 * Marks a call as done with writing, so that it sets no savepoint: thousands of savepoints would
 * slow every write of the transaction.
 */
export function endWrites(transaction: unknown): void {
  if (isBinding(transaction)) transaction.state = "ended";
}

const isBinding = (transaction: unknown): transaction is Binding =>
  bindings.has(transaction as object);

/**
 * Marks the calls whose savepoint is gone as `ended`. Only releasing a savepoint tells whether it
 * exists, so all are released, and one new savepoint replaces those that existed.
 */
function renewMarkers(connection: SqliteDatabase): void {
  let kept: Marker | undefined;
  for (const marker of markers.get(connection)?.reverse() ?? []) {
    if (release(connection, marker)) {
      kept ??= marker;
      if (kept !== marker) for (const binding of marker.bindings) kept.bindings.add(binding);
    } else for (const binding of marker.bindings) binding.state = "ended";
  }
  markers.delete(connection);
  if (kept === undefined || kept.bindings.size === 0) return;
  connection.exec(`savepoint ${kept.name}`);
  markers.set(connection, [kept]);
}

function release(connection: SqliteDatabase, { name }: Marker): boolean {
  try {
    connection.exec(`release ${name}`);
    return true;
  } catch {
    return false;
  }
}

function endedEarly(): Error {
  return typeError(
    "invalidTransaction",
    "transaction ended before the call could write: a synchronous db.transaction() callback " +
      "can only enqueue, and not with debounce, after, an asynchronous input schema " +
      "or an id that ends like that of a schedule's run\n" +
      'help: run db.exec("begin immediate"), await the call, and then commit',
  );
}
