import { randomUUID } from "node:crypto";
import { typeError } from "../../model/errors.ts";
import type { SqliteDatabase } from "./statement.ts";
import { connectionOf, isInTransaction } from "./transaction.ts";

// A connection outlives its transactions, and SQLite gives them no id. So a call sets a savepoint,
// which disappears with a commit, a rollback or the end of an enclosing savepoint.

/** What a call passes to the store instead of the caller's connection. */
interface Binding {
  readonly connection: SqliteDatabase;
  /** `unwatched` while the call runs synchronously, and if it began outside a transaction. */
  state: "unwatched" | "open" | "ended";
  hasWritten: boolean;
}

/** A savepoint, and the pending calls whose transaction it proves to be open. */
interface Marker {
  readonly name: string;
  readonly bindings: Set<Binding>;
}

const bindings = /* @__PURE__ */ new WeakSet<object>();
/** Oldest first. */
const markers = /* @__PURE__ */ new WeakMap<SqliteDatabase, Marker[]>();

/** Runs `call` at once. Its writes are refused once the current transaction has ended. */
export async function bindCall<T>(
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

/** Throws if the statement would run outside the transaction in which its call began. */
export function checkStillOpen(transaction: unknown, text: string): void {
  if (!isBinding(transaction)) return;
  const isRead = text.trimStart().startsWith("select");
  // Reading the Job that had the id already only completes the result.
  if (isRead && transaction.hasWritten) return;
  if (transaction.state === "open") renewMarkers(transaction.connection);
  if (transaction.state === "ended") throw endedEarly();
  transaction.hasWritten ||= !isRead;
}

/** A call that has stored all it has to needs no savepoint: thousands would slow each write. */
export function endWrites(transaction: unknown): void {
  if (isBinding(transaction)) transaction.state = "ended";
}

const isBinding = (transaction: unknown): transaction is Binding =>
  bindings.has(transaction as object);

/** Only releasing a savepoint tells whether it exists. One new savepoint replaces those that do. */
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
      "can only enqueue, and not with unique, debounce, after, an asynchronous input schema " +
      "or an id that ends like that of a schedule's run\n" +
      'help: run db.exec("begin immediate"), await the call, and then commit',
  );
}
