import { performance } from "node:perf_hooks";
import timers from "node:timers";
import { StoreError } from "../../model/errors.ts";
import type { Connection } from "./connection.ts";
import { explained, isBusy } from "./errors.ts";

/** Copied on load: fake timers replace the globals, and some also patch `node:timers`. */
export const realTimers = { ...timers };

/**
 * A write that waits for a caller's transaction on the same file gives up after this. It polls: if
 * SQLite waited by itself, the caller could never commit.
 */
const BUSY_MS = 5_000;
const RETRY_MS = 5;

interface Item {
  readonly work: () => Promise<unknown>;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

export interface Commits {
  /** Resolves once what `work` has written is on disk. `work` may be called more than once. */
  add<T>(work: () => Promise<T>): Promise<T>;
  isIdle(): boolean;
  /** Resolves when everything added so far has been committed or has failed. */
  settled(): Promise<unknown>;
}

/** One transaction, and one wait for the disk, for everything requested since the last one. */
export function groupCommits(writable: () => Connection): Commits {
  let waiting: Item[] = [];
  let running: Promise<void> | undefined;
  let last: Promise<unknown> | undefined;
  const runAll = async (): Promise<void> => {
    while (waiting.length > 0) {
      const items = waiting;
      waiting = [];
      await commit(writable, items).catch((error: unknown) => {
        for (const { reject } of items) reject(explained(error));
      });
      await nextTurn();
    }
    running = undefined;
  };
  return {
    add<T>(work: () => Promise<T>): Promise<T> {
      const result = new Promise<T>((resolve, reject) => {
        waiting.push({ work, resolve: resolve as Item["resolve"], reject });
        running ??= nextTurn().then(runAll);
      });
      last = result;
      return result;
    },
    isIdle: () => running === undefined,
    settled: async () => last?.catch(() => undefined),
  };
}

/** Calls `work` as soon as nobody else writes to the file. */
export async function untilFree<T>(work: () => T): Promise<T> {
  for (const until = performance.now() + BUSY_MS; ; ) {
    try {
      return work();
    } catch (error) {
      const { cause = error } = error as { cause?: unknown };
      if (!isBusy(cause) || performance.now() > until) throw error;
      await new Promise((resolve) => realTimers.setTimeout(resolve, RETRY_MS));
    }
  }
}

/** If something in the transaction fails, all is rolled back and each item is retried by itself. */
async function commit(
  writable: () => Connection,
  items: readonly Item[],
  isRetry = false,
): Promise<void> {
  const connection = await untilFree(() => {
    const current = writable();
    current.all("begin immediate", []);
    return current;
  });
  const results: unknown[] = [];
  try {
    for (const { work } of items) results.push(await work());
    if (!connection.hasLog()) throw deletedDuringWrite();
    connection.all("commit", []);
  } catch (error) {
    rollBack(connection);
    const mayRetry = !isRetry && (items.length > 1 || !connection.hasLog());
    if (!mayRetry) return items[0]?.reject(explained(error));
    for (const item of items) {
      // Callers of the previous item must not resume in the middle of this transaction.
      await nextTurn();
      await commit(writable, [item], true);
    }
    return;
  }
  const isDurable = connection.hasDatabase() && (connection.hasLog() || connection.saveLog());
  if (!isDurable) throw deletedDuringWrite();
  for (const [i, { resolve }] of items.entries()) resolve(results[i]);
}

const deletedDuringWrite = (): StoreError =>
  new StoreError(
    "failed",
    "the SQLite file or its write-ahead log was deleted during a write, which may not be stored",
    "repeat the call; give a Job an id, so that it is stored only once",
  );

const nextTurn = () => new Promise((resolve) => realTimers.setImmediate(resolve));

function rollBack(connection: Connection): void {
  try {
    connection.all("rollback", []);
  } catch {
    // SQLite has already rolled back, as it does when the disk is full.
  }
}
