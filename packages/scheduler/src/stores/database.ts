import type { Instant } from "@mesh/input";
import { isCallError, typeError } from "../model/errors.ts";
import type { News, NewsListener, StoreWarning } from "./notifications.ts";

/** Sends one statement; within a transaction, or by itself. */
export type Run = (text: string, values: readonly unknown[]) => Promise<readonly Row[]>;

export type Statement = readonly [text: string, values: readonly unknown[]];

/** A connection to one of the two databases. */
export interface Database extends Dialect {
  open(): Promise<void>;
  openWithin(transaction: unknown): Promise<void>;
  close(): Promise<void>;
  now(): Instant;
  readonly writers: number;
  /** One statement, committed by itself. */
  readonly run: Run;
  /** The same, on a reserved connection. */
  readonly urgent: Run;
  /**
   * Commits all that `work` sends, or nothing. `work` may be called again after a lost race.
   * A migration has no statement timeout, and is retried until it gets its locks.
   */
  transact<T>(
    work: (run: Run) => Promise<T>,
    options?: { readonly isMigration: boolean },
  ): Promise<T>;
  /**
   * `run` and `transact` for an enqueue, which can meet an id or key of an open transaction.
   * Its wait keeps no connection from others. Unless it is one call, it fails instead of waiting.
   */
  forEnqueue?(isOneCall: boolean): Pick<Database, "run" | "transact">;
  /** Sends independent statements and then notifications, in a transaction. */
  sendAll(run: Run, statements: readonly Statement[], news: readonly News[]): Promise<void>;
  /** Sends in a transaction of the caller's. */
  within(transaction: unknown): Run;
  onNews(listener: NewsListener): () => void;
  readonly onWarning?: ((listener: (warning: StoreWarning) => void) => () => void) | undefined;
  /** Tells how many rows were inserted. */
  grew(rows: number): void;
  /**
   * Tells every process, once what was written with `run` is committed. It rejects only within a
   * transaction, which a failed statement has ended.
   */
  notify(news: News, run?: Run, works?: readonly string[]): Promise<void>;
}

/** The columns of a record: its field, the column, and the type. */
export type Columns = readonly (readonly [
  member: string,
  column: string,
  type: "text" | "bigint" | "int" | "boolean",
])[];

/** A batch of rows, passed as `$1`. */
export interface Rows {
  readonly columns: Columns;
  readonly items: readonly object[];
}

/** The SQL fragments in which the databases differ. */
export interface Dialect {
  /** Returns a qualified table name. */
  readonly table: (name: string) => string;
  readonly isPostgres: boolean;
  /** The rows of the first parameter, as something to select from. */
  readonly rows: (columns: Columns) => string;
  /** The clauses that lock a query's rows: one skips locked rows, the other waits for them. */
  readonly skipLocked: string;
  readonly locked: string;
  /** @deprecated Joined to the rows of a statement, it shortens the wait for a lock. */
  readonly impatient: string;
}

export type Row = Readonly<Record<string, unknown>>;

/** The error of a statement whose caller has committed or rolled back in the meantime. */
export function transactionEnded(cause?: unknown): Error {
  const message =
    "transaction has ended before the call finished, and nothing was written outside it\n" +
    "help: await the call before you commit, roll back or release the connection";
  return Object.assign(typeError("invalidTransaction", message), cause ? { cause } : {});
}

/** Catches that error after a call's write, which then shares the outcome of the transaction. */
export function ignoreEnded(error: unknown): undefined {
  if (!isCallError(error) || !/^transaction (has )?ended/.test(error.message)) throw error;
}
