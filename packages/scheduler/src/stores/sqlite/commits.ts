// SQLite lets one connection write at a time, and keeps no queue of waiting writers. Its busy
// timeout blocks the event loop, so the store polls for the write lock instead. A process that is
// polling announces that, and a process that writes continuously then pauses to let it in. Reads do
// not need the write lock.

import { performance } from "node:perf_hooks";
import { StoreError } from "../../errors/errors.ts";
import { sleep, yieldToIo } from "../../model/real-timers.ts";
import type { Exec, Row } from "../database.ts";
import type { Connection } from "./connection.ts";
import { explained, isBusy } from "./errors.ts";
import { quietPeriods } from "./quiet-periods.ts";

/**
 * How long a call waits for the write lock, by who holds it. The wait for this process is short,
 * because the transaction that holds the lock may itself be awaiting the call.
 */
const TIMEOUT_MS = { thisProcess: 5_000, otherProcess: 30_000 };
/** The delay between tries grows with the wait. */
const RETRY_MS = { min: 1, max: 5 };
/** How long a process keeps writing while another waits, and how long it then pauses. */
const HOLD_MS = 10;
const GIVE_WAY_MS = 3;

/** A file whose write lock other connections may hold. */
export interface Contended {
  /** Returns the connection. Throws a busy error while it is unsafe to run statements. */
  connection(): Connection;
  /** Whether a connection of this process holds the write lock. Only Linux can tell. */
  isLockedHere(): boolean;
  /** Tells other processes that this one waits for the write lock. */
  announceWait(): void;
  /** Whether a process has announced a wait within this time. */
  hasWaiter(withinMs: number): boolean;
}

interface Item<Body> {
  readonly body: Body;
  readonly since: number;
  readonly resolve: (result: never) => void;
  readonly reject: (error: unknown) => void;
  /** The shared transaction with this write has failed, so it is retried in one of its own. */
  readonly isRetry?: boolean;
}

type Write = Item<(exec: Exec) => Promise<unknown>>;
type Read = Item<(connection: Connection) => readonly Row[]>;

export interface Commits {
  /**
   * Queues `body` for the next shared commit, and resolves once its writes are on disk. `body` may
   * be called more than once.
   */
  add<T>(body: (exec: Exec) => Promise<T>): Promise<T>;
  /** Runs a statement that writes nothing. It sees every commit that has resolved. */
  readonly read: Exec;
  /** Whether `exec` is the one that `add` passes to its `body`, rather than a caller's own. */
  isOwn(exec: Exec): boolean;
  isIdle(): boolean;
  /** Resolves when everything added so far has been committed or has failed. */
  settled(): Promise<unknown>;
}

/** Group commit: all writes requested since the last commit share one transaction and one fsync. */
export function groupCommits(file: Contended, pause: () => Promise<void> = yieldToIo): Commits {
  let writes: Write[] = [];
  let reads: Read[] = [];
  let running: Promise<void> | undefined;
  let writer: Connection;
  let lockedSince = performance.now();
  const pending = new Set<Promise<unknown>>();
  const exec: Exec = async (text, values) => writer.all(text, values);
  const quiet = quietPeriods();
  const waitForLock = async (ms: number): Promise<void> => {
    const began = performance.now();
    await sleep(ms);
    quiet.recordWait(began, performance.now());
  };

  /**
   * Sends a batch. Returns the items to try again and, if the file was busy, when the oldest of
   * them was queued. Items that have failed or timed out are rejected.
   */
  const attempt = async <T extends Item<unknown>>(
    items: readonly T[],
    send: (connection: Connection) => readonly T[] | Promise<readonly T[]>,
  ): Promise<{ left: readonly T[]; since?: number | undefined }> => {
    try {
      return { left: items.length === 0 ? [] : await send(file.connection()) };
    } catch (error) {
      const next = isBusy(error) ? items.findIndex(({ since }) => !hasTimedOut(file, since)) : -1;
      for (const { reject } of next < 0 ? items : items.slice(0, next)) reject(explained(error));
      return { left: next < 0 ? [] : items.slice(next), since: items[next]?.since };
    }
  };
  const mustGiveWay = (): boolean => {
    if (performance.now() - lockedSince < HOLD_MS) return false;
    lockedSince = performance.now();
    // Looks back less than `HOLD_MS`, so that this process does not see its own last announcement.
    return file.hasWaiter(HOLD_MS - 2);
  };
  const runAll = async (): Promise<void> => {
    while (writes.length + reads.length > 0) {
      if (writes.length > 0 && mustGiveWay()) await waitForLock(GIVE_WAY_MS);
      const isQuiet = writes.length > 0 && quiet.includes(performance.now());
      const batch = isQuiet ? [] : writes.splice(0, writes[0]?.isRetry ? 1 : Infinity);
      const queries = reads.splice(0);
      const written = await attempt(batch, (connection) => {
        writer = connection;
        return commit(connection, batch, exec);
      });
      const read = await attempt(queries, (connection) => readAll(connection, queries));
      writes = written.left.concat(writes);
      reads = read.left.concat(reads);
      if (written.since !== undefined) {
        file.announceWait();
        lockedSince = performance.now();
      }
      const since = written.since ?? read.since;
      // Yield first, so that resolved callers do not resume in the middle of the next transaction.
      if (since !== undefined) await waitForLock(retryMs(since));
      else await (isQuiet ? sleep(RETRY_MS.max) : pause());
    }
    running = undefined;
  };
  const enqueue = <Body, T>(items: Item<Body>[], body: Body): Promise<T> => {
    const result = new Promise<T>((resolve, reject) => {
      items.push({ body, since: performance.now(), resolve, reject });
      running ??= pause().then(runAll);
    });
    const forget = () => pending.delete(result);
    pending.add(result);
    result.then(forget, forget);
    return result;
  };
  return {
    add: (body) => enqueue(writes, body),
    read: (text, values) => enqueue(reads, (connection) => connection.all(text, values)),
    isOwn: (other) => other === exec,
    isIdle: () => running === undefined,
    settled: () => Promise.allSettled(pending),
  };
}

/** Retries `body` while it fails with a busy error, until `isOver` says to give up. */
export async function untilFree<T>(body: () => T, isOver: (since: number) => boolean): Promise<T> {
  for (const since = performance.now(); ; await sleep(retryMs(since))) {
    try {
      return body();
    } catch (error) {
      if (!isBusy(error) || isOver(since)) throw error;
    }
  }
}

/** Whether a call has waited for the write lock for too long. */
export function hasTimedOut(file: Contended, since: number): boolean {
  const waitedMs = performance.now() - since;
  if (waitedMs <= TIMEOUT_MS.thisProcess) return false;
  return waitedMs > TIMEOUT_MS.otherProcess || file.isLockedHere();
}

const retryMs = (since: number): number =>
  Math.min(RETRY_MS.min + Math.floor((performance.now() - since) / 100), RETRY_MS.max);

/**
 * Runs the writes in one transaction. If one fails, all are rolled back and returned, to be retried
 * one by one.
 */
async function commit(
  connection: Connection,
  items: readonly Write[],
  exec: Exec,
): Promise<readonly Write[]> {
  connection.limitLog();
  connection.all("begin immediate", []);
  const results: unknown[] = [];
  try {
    for (const { body } of items) results.push(await body(exec));
    if (!connection.hasLog()) throw deletedDuringWrite();
    connection.all("commit", []);
  } catch (error) {
    rollBack(connection);
    const mayRetry = !items[0]?.isRetry && (items.length > 1 || !connection.hasLog());
    if (mayRetry) return items.map((item) => ({ ...item, isRetry: true }));
    items[0]?.reject(explained(error));
    return [];
  }
  const isDurable = connection.hasDatabase() && (connection.hasLog() || connection.saveLog());
  if (!isDurable) throw deletedDuringWrite();
  for (const [i, { resolve }] of items.entries()) resolve(results[i] as never);
  return [];
}

/**
 * Runs reads in one transaction: a batch statement runs once per row, and needs a single snapshot.
 */
function readAll(connection: Connection, items: readonly Read[]): readonly Read[] {
  connection.all("begin", []);
  for (const { body, resolve, reject } of items) {
    try {
      resolve(body(connection) as never);
    } catch (error) {
      if (!isBusy(error)) {
        reject(explained(error));
        continue;
      }
      // Another process is recovering the log, or closing the file.
      rollBack(connection);
      throw error;
    }
  }
  rollBack(connection);
  return [];
}

const deletedDuringWrite = (): StoreError =>
  new StoreError(
    "failed",
    "the SQLite file or its write-ahead log was deleted during a write, which may not be stored",
    "repeat the call; give a Job an id, so that it is stored only once",
  );

function rollBack(connection: Connection): void {
  try {
    connection.all("rollback", []);
  } catch {
    // SQLite has already rolled back, as it does when the disk is full.
  }
}
