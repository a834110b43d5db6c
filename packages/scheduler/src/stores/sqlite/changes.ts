// SQLite has no notifications, so this file polls `pragma data_version`, which tells cheaply
// whether another connection has committed. That detects every writer, even one that exits right
// after its commit, which a socket would miss. A table of notifications would add a page to every
// commit, and a file watcher alone reports a write before it is visible.

import { watch } from "node:fs";
import { FOREVER } from "@mesh/views";
import { realTimers } from "../../model/real-timers.ts";
import type { QueuedWork } from "../../model/records.ts";
import type { Exec } from "../database.ts";
import { HAS_NOTICES, type NewsListener, pauseNotice } from "../notifications.ts";
import { select } from "../sql/base/builder.ts";
import { jobStatements } from "../sql/job-statements.ts";
import { SQLITE_DIALECT } from "./dialect.ts";

/**
 * The delays before a poll. A write is not visible until it is synced, so the delay doubles from
 * `afterWrite` to `awake`. `afterChange` limits how often a busy file wakes the listeners.
 */
const POLL_MS = { afterWrite: 1, afterChange: 10, awake: 50, asleep: 1_000 };
/** Polling slows down once a watched log has not been written for this long. */
const QUIET_MS = 500;
/** After this many writes in a row by this process, the file counts as busy. */
const BUSY_WRITES = 8;

/** How many timed pauses are watched, the latest to end first. A claim finds any others. */
const WATCHED_PAUSES = 100;

/**
 * Reads a digest of what the topic `changes` covers: leased Jobs that an event has changed,
 * definitions and live workers. That topic is notified only when the digest changes, because a
 * worker responds with a heartbeat, and two workers would otherwise wake each other forever. The
 * statement also lists the timed pauses.
 */
export const CHANGES_DIGEST = `select json_array(
    (select group_concat(rowid || ':' || version) from mesh_jobs
      where lease_expires_at is not null and history is not null),
    (select group_concat(json_array(work, limits, defaults, queue, override)) from mesh_handlers),
    (select group_concat(id) from mesh_workers where expires_at > seen_at)) as digest,
  (select json_group_array(json_array(work, group_key, until_at)) from (
    select work, group_key, until_at from mesh_work_pauses
    where until_at < ${FOREVER} order by until_at desc limit ${WATCHED_PAUSES})) as pauses`;

interface Source {
  /**
   * A number that changes with each commit of another connection. Undefined if the file is closed.
   */
  dataVersion(): number | undefined;
  /** The path of the write-ahead log. */
  logPath(): string;
  readonly read: Exec;
}

/** Calls `notify` soon after commits of other connections. Returns the function that stops it. */
export function watchChanges(source: Source, notify: NewsListener): () => void {
  const { read } = source;
  const { queuedHandlers } = jobStatements(SQLITE_DIALECT);
  let digest: unknown;
  let knownPauses = new Set<string>();
  const announce = async (): Promise<void> => {
    const [waiting, [row]] = await Promise.all([
      select<QueuedWork>(read, queuedHandlers, ["[]"]),
      read(CHANGES_DIGEST, []),
    ]);
    const works = waiting.map(({ work }) => work);
    const pauses: [string, string, number][] = JSON.parse(String(row?.pauses ?? "[]"));
    const added = pauses.filter((pause) => !knownPauses.has(String(pause)));
    knownPauses = new Set(pauses.map(String));
    notify("jobs", [
      ...works,
      HAS_NOTICES,
      ...added.map(([work, groupKey]) => pauseNotice({ queue: work, groupKey })),
    ]);
    for (const topic of ["schedules", "events", "output"] as const) notify(topic);
    if (row?.digest !== digest) notify("changes");
    digest = row?.digest;
  };
  return watchCommits(source, announce);
}

/** Calls `onCommit` soon after commits of other connections, and again if it rejects. */
export function watchCommits(source: Source, onCommit: () => unknown): () => void {
  const { dataVersion, logPath } = source;
  let version = dataVersion();
  const poll: Polling["poll"] = async () => {
    const current = dataVersion();
    if (current === undefined) return "unknown";
    if (current === version) return "same";
    try {
      await onCommit();
      version = current;
      return "changed";
    } catch {
      // The next poll tries again, and the scheduler's own calls report the error.
      return "unknown";
    }
  };
  return pollNearWrites({ poll, watch: (onWrite) => watchFile(logPath(), onWrite), after });
}

interface Polling {
  poll(): Promise<"changed" | "same" | "unknown">;
  /**
   * Calls `onWrite` for writes to the write-ahead log. Returns the function that stops watching, or
   * undefined if the log cannot be watched.
   */
  watch(onWrite: () => void): (() => void) | undefined;
  /** Starts a timer. Returns the function that clears it. */
  after(ms: number, run: () => void): () => void;
}

/**
 * Polls soon after a file watcher reports a write to the write-ahead log, and rarely while it
 * reports none. If the watcher misses a commit, as on some mounts, polling stays frequent.
 */
export function pollNearWrites({ poll, watch, after }: Polling): () => void {
  let quietMs = 0;
  /** How many writes have followed each other closely, without a commit of another connection. */
  let ownWrites = 0;
  let canWatch = true;
  let isStopped = false;
  let unwatch: (() => void) | undefined;
  let clearTimer: (() => void) | undefined;
  const isAsleep = (): boolean => canWatch && unwatch !== undefined && quietMs >= QUIET_MS;
  // The watcher stops until the next poll, because on a busy log it would fire for every page.
  const wake = (): void => {
    quietMs = 0;
    unwatch?.();
    unwatch = undefined;
  };
  const pollIn = (ms: number): void => {
    clearTimer?.();
    clearTimer = after(ms, async () => {
      clearTimer = undefined;
      const wasAsleep = isAsleep();
      unwatch ??= watch(onWrite);
      const result = await poll();
      if (isStopped) return;
      if (result === "same") quietMs += ms;
      // The watcher has missed a commit. It is left running, because its event may only be late.
      else if (result === "changed" && wasAsleep && isAsleep()) canWatch = false;
      else wake();
      if (result === "changed") ownWrites = 0;
      if (result === "changed") pollIn(POLL_MS.afterChange);
      else if (result === "unknown") pollIn(POLL_MS.awake);
      else pollIn(isAsleep() ? POLL_MS.asleep : Math.min(quietMs, POLL_MS.awake));
    });
  };
  const onWrite = (): void => {
    canWatch = true;
    ownWrites = quietMs <= POLL_MS.afterChange ? ownWrites + 1 : 0;
    wake();
    if (clearTimer === undefined) return;
    pollIn(ownWrites > BUSY_WRITES ? POLL_MS.afterChange : POLL_MS.afterWrite);
  };
  pollIn(POLL_MS.afterWrite);
  return () => {
    isStopped = true;
    clearTimer?.();
    wake();
  };
}

/**
 * Whether `fs.watch` is safe. Only Node.js on Linux is known to watch a file without opening it;
 * closing such a descriptor would release SQLite's POSIX locks.
 */
const mayWatch = (): boolean =>
  process.platform === "linux" && !("Bun" in globalThis || "Deno" in globalThis);

function watchFile(path: string, onWrite: () => void): (() => void) | undefined {
  if (!mayWatch()) return undefined;
  try {
    const watcher = watch(path, { persistent: false }, onWrite).on("error", onWrite);
    return () => watcher.close();
  } catch {
    return undefined;
  }
}

function after(ms: number, run: () => void): () => void {
  const timer = realTimers.setTimeout(run, ms).unref();
  return () => realTimers.clearTimeout(timer);
}
