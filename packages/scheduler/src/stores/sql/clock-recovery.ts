// Recovers from a clock that was set back. Times that were stored as "now" or "in a minute" then
// lie too far in the future. An affected row is recognized because its time of writing is in the
// future too, and its wait is restarted from now. So processes need not agree on the size of the
// clock jump, and the recovery is safe to repeat.

import { performance } from "node:perf_hooks";
import type { Instant } from "@mesh/input";
import { rewoundDelay } from "../../model/writes.ts";
import type { Row } from "../database.ts";
import { isCutBySize } from "../listing.ts";
import { emitter, type StoreWarning } from "../notifications.ts";
import type { InternalStore } from "../store.ts";
import { firstInstant, INDEX_ORDER } from "./base/builder.ts";
import type { SqlDatabase, SqlDialect } from "./base/dialect.ts";
import { jobOf } from "./base/job-rows.ts";
import { LISTED_COLUMNS, readListed } from "./large-jobs.ts";

/**
 * The tolerated clock difference between machines. A smaller one does not count as a clock jump.
 */
const SKEW_MS = 1_000;
/** Added to a shortened lease, in case it was renewed between the clock reading and the update. */
const LEASE_MARGIN_MS = 10_000;
const PAGE = 200;
const MIN_SEARCH_INTERVAL_MS = 5_000;
/** The search for future timestamps pauses for this many times its own duration: 1% of the time. */
const SEARCH_SHARE = 100;
/**
 * The minimum time between two warnings, because processes notice one clock jump at different
 * times.
 */
const WARNING_INTERVAL_MS = 60_000;

export type WatchedClock = ReturnType<typeof watchedClock>;

/** Wraps a clock, and tracks its highest reading to detect when it is set back. */
export function watchedClock(read: () => Instant) {
  let latest = -Infinity;
  return {
    now(): Instant {
      const at = read();
      if (at > latest) latest = at;
      return at;
    },
    /**
     * How far the clock is behind its highest reading since the previous call; 0 if within the
     * skew.
     */
    takeJumpMs(): number {
      const at = read();
      const jumpMs = latest - at;
      latest = at;
      return jumpMs > SKEW_MS ? jumpMs : 0;
    },
  };
}

/**
 * Builds the store's `wakeAhead`, which repairs stored times after the clock was set back, and an
 * `onWarning` that reports this in addition to the database's warnings.
 */
export function clockRecovery(
  database: SqlDatabase,
  clock: WatchedClock,
  jobs: Pick<InternalStore, "saveJobs" | "queuedWorks">,
): Pick<InternalStore, "wakeAhead" | "onWarning"> {
  const { exec, now } = database;
  const sql = clockStatements(database);
  const hasFutureTimestamps = futureTimestampCheck(database, sql.findAhead);
  const warnings = emitter<[StoreWarning]>();
  let warnedAt = -Infinity;
  /**
   * The size of a backward clock jump that still needs recovery, or undefined if none does. It
   * starts at 0 to force one recovery, because a jump may have preceded this process.
   */
  let pendingMs: number | undefined = 0;

  const rewindDelays = async (work: string, lane: string): Promise<void> => {
    let after: readonly unknown[] = [now(), "", ""];
    for (;;) {
      const rows = await exec(sql.listDelayed, [work, lane, ...after]);
      const page = await readListed(database, rows);
      const writes = page.flatMap((record) => rewoundDelay(record, now(), SKEW_MS) ?? []);
      if (writes.length > 0) await jobs.saveJobs(writes);
      if (rows.length < PAGE && !isCutBySize(page)) return;
      const { dueAt, namespace, id } = page.at(-1) ?? jobOf(rows.at(-1) as Row);
      after = [dueAt, namespace, id];
    }
  };

  /**
   * Moves delays, reservations, leases and worker heartbeats back. It reads every queued Job, so
   * it runs only when there is evidence of a clock jump.
   */
  const rewindWaits = async (): Promise<void> => {
    for (const { work } of await jobs.queuedWorks())
      for (const lane of ["fifo", "delayed"]) await rewindDelays(work, lane);
    await exec(sql.rewindReservations, [now()]);
    // Update the `workers` rows last: if this process dies now, their future heartbeats tell the
    // next process that recovery is still needed.
    for (const text of [sql.rewindLeases, sql.rewindListings]) {
      const at = now();
      await exec(text, [at, at + SKEW_MS]);
    }
  };

  const warn = (jumpMs: number): void => {
    if (performance.now() - warnedAt < WARNING_INTERVAL_MS) return;
    warnedAt = performance.now();
    const message =
      `the clock was set back by about ${Math.round(jumpMs / 1000)} s, so Jobs that were ` +
      "waiting reach their activeDeadlineSeconds later by that much\nhelp: cancel those that " +
      "must not start late, and have the time service slew the clock instead of stepping it";
    warnings.emit({ code: "clockSetBack", message });
  };

  return {
    async wakeAhead() {
      const observedMs = clock.takeJumpMs();
      if (observedMs > 0) pendingMs = (pendingMs ?? 0) + observedMs;
      if (pendingMs === undefined && !(await hasFutureTimestamps())) return;
      const knownMs = pendingMs ?? 0;
      const heartbeatAt = firstInstant(await exec(sql.getLastHeartbeat, [])) ?? -Infinity;
      const at = now();
      for (const text of [sql.rewindSchedules, sql.rewindJobs, sql.rewindPause])
        await exec(text, [at, at + SKEW_MS]);
      const jumpMs = Math.max(knownMs, heartbeatAt - at);
      if (jumpMs > SKEW_MS || (await exec(sql.findDelayedAhead, [at + SKEW_MS])).length > 0)
        await rewindWaits();
      if (jumpMs > SKEW_MS) warn(jumpMs);
      await database.notify("jobs");
      // Keep `pendingMs` if a concurrent call has noticed another clock jump meanwhile.
      if (pendingMs === knownMs) pendingMs = undefined;
    },
    onWarning(listener) {
      const ends = [warnings.listen(listener), database.onWarning?.(listener)];
      return () => ends.forEach((end) => void end?.());
    },
  };
}

/**
 * Returns a check for stored timestamps that lie in the future, throttled to one query every few
 * seconds. The check must repeat, because another process can still store a time from before a
 * clock jump after this process has recovered.
 */
function futureTimestampCheck(database: SqlDatabase, findAhead: string): () => Promise<boolean> {
  let notBefore = -Infinity;
  return async () => {
    const began = performance.now();
    if (began < notBefore) return false;
    notBefore = began + MIN_SEARCH_INTERVAL_MS;
    const rows = await database.exec(findAhead, [database.now() + SKEW_MS]);
    const waitMs = Math.min(
      (performance.now() - began) * SEARCH_SHARE,
      12 * MIN_SEARCH_INTERVAL_MS,
    );
    notBefore = Math.max(notBefore, began + waitMs);
    return rows.length > 0;
  };
}

/**
 * The statements that find and repair future timestamps after the clock was set back. Unless stated
 * otherwise, $1 is now and $2 is now plus the tolerated skew.
 */
function clockStatements({ table, skipLocked }: SqlDialect) {
  const [jobs, workers] = [table("jobs"), table("workers")];
  // A worker's lease length, plus a margin. `abs` is needed because the row of a stopped worker
  // expires one lease before its last heartbeat.
  const leaseMs = `abs(w.expires_at - w.seen_at) + ${LEASE_MARGIN_MS}`;
  const reservationEnd = `(select $1 + max(${leaseMs}) from ${workers} w)`;
  const isAhead = (limit: string): string =>
    `status = 'pending' and worker is null and due_at > ${limit} and created_at > ${limit}`;
  const hasNoStart = `(run is null or run not like '%"startAt"%')`;
  // Matches a debounced Job that is not rewound yet. Rewinding puts its due time before its
  // creation time, so the Job does not match twice.
  const isDebounced = (limit: string): string => `debounce_key like 'debounce:%'
    and history is null and due_at >= created_at and due_at - created_at < created_at - ${limit}`;
  return {
    /**
     * Finds a schedule, a heartbeat or a new Job with a timestamp after $1, which here is now plus
     * the skew.
     */
    findAhead: `select 1 as found
      where (select true from ${table("schedules")} where base_at > $1 and wake_at + 0 > $1
          order by base_at limit 1)
        or (select true from ${workers} where seen_at > $1 limit 1)
        or (select true from ${jobs}
          where ${isAhead("$1")} and (history is null and ${hasNoStart} or ${isDebounced("$1")})
          order by created_at desc limit 1)
      ${INDEX_ORDER}`,

    /** Finds a Job in a backoff or snooze that was created after $1, which is now plus the skew. */
    findDelayedAhead: `select 1 as found from ${jobs}
      where ${isAhead("$1")} and history is not null and due_at >= created_at
      order by created_at desc limit 1
      ${INDEX_ORDER}`,

    getLastHeartbeat: `select max(seen_at) as at from ${workers}`,

    rewindSchedules: `update ${table("schedules")}
      set wake_at = $1
      where base_at > $2 and wake_at + 0 > $2`,

    /**
     * Makes the new Jobs that were created in the future due now. A Job with an explicit `startAt`
     * is left alone, and a debounced Job keeps its delay.
     */
    rewindJobs: `update ${jobs}
      set due_at = $1
        + case when debounce_key like 'debounce:%' then due_at - created_at else 0 end
      where ${isAhead("$2")} and (history is null and ${hasNoStart} or ${isDebounced("$2")})`,

    /**
     * Moves the end of the global pause to now, if it was ended early (`since = until_at`) at a
     * time that is now in the future.
     */
    rewindPause: `update ${table("pauses")}
      set since = $1, until_at = $1
      where since = until_at and until_at > $2`,

    /**
     * Lists a page of queued Jobs whose due time comes from a delay, not from `startAt`. $1 is the
     * handler, $2 the lane, and $3 to $5 the position of the previous page's last Job.
     */
    listDelayed: `select ${LISTED_COLUMNS}
      from ${jobs} j
      where work = $1 and lane = $2 and due_at >= $3 and worker is null
        and (history is not null or ${hasNoStart})
        and (due_at, namespace, id) > ($3, $4, $5)
      order by due_at, namespace, id
      limit ${PAGE}`,

    /**
     * Shortens reservations that end too far in the future; takes only $1. A reservation names no
     * worker, so the longest lease of any worker is the bound.
     */
    rewindReservations: `update ${jobs}
      set reserved_until = ${reservationEnd},
        lease_expires_at = case when lease_expires_at is not null then ${reservationEnd} end
      where (namespace, id) in (select namespace, id from ${jobs}
        where due_at is not null and worker is null and reserved_until > ${reservationEnd}
        ${skipLocked})`,

    /**
     * Shortens the leases of workers whose heartbeat is in the future to one lease from now. Locked
     * rows are skipped, because they belong to a live worker.
     */
    rewindLeases: `update ${jobs} as c
      set lease_expires_at = (select $1 + ${leaseMs} from ${workers} w where w.id = c.worker)
      where (namespace, id) in (select namespace, id from ${jobs} j
        where lease_expires_at is not null and lease_expires_at > (
          select $1 + ${leaseMs} from ${workers} w where w.id = j.worker and w.seen_at > $2)
        ${skipLocked})`,

    rewindListings: `update ${workers}
      set seen_at = $1, expires_at = expires_at - seen_at + $1
      where seen_at > $2`,
  };
}
