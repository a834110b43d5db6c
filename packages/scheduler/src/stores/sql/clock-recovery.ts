// A clock that is set back leaves times in the future that were meant as "now" or "in a minute".
// A row shows this by having been written in the future. Its wait then starts again from now, which
// needs no agreement between processes on the size of the step, and is safe to repeat.

import { performance } from "node:perf_hooks";
import type { Instant } from "@mesh/input";
import { rewoundDelay } from "../../model/writes.ts";
import type { Row } from "../database.ts";
import { isCutBySize } from "../listing.ts";
import { emitter, type StoreWarning } from "../notifications.ts";
import type { Store } from "../store.ts";
import { firstInstant, INDEX_ORDER } from "./builder.ts";
import type { SqlDatabase, SqlDialect } from "./dialect.ts";
import { jobOf } from "./job-rows.ts";
import { LISTED_COLUMNS, readListed } from "./large-jobs.ts";

/** The clocks of several machines are never exactly equal. */
const SKEW_MS = 1_000;
/** Covers a renewal between reading the clock and shortening the leases. */
const LEASE_MARGIN_MS = 10_000;
const PAGE = 200;
const MIN_SEARCH_INTERVAL_MS = 5_000;
/** The search gets one part in this many of the time. */
const SEARCH_SHARE = 100;
/** Processes notice one step at different times. */
const WARNING_INTERVAL_MS = 60_000;

export type WatchedClock = ReturnType<typeof watchedClock>;

/** A clock that remembers how far it has gone back. */
export function watchedClock(read: () => Instant) {
  let latest = -Infinity;
  return {
    now(): Instant {
      const at = read();
      if (at > latest) latest = at;
      return at;
    },
    /** The step back since the previous call, or 0. */
    takeStepMs(): number {
      const at = read();
      const stepMs = latest - at;
      latest = at;
      return stepMs > SKEW_MS ? stepMs : 0;
    },
  };
}

/** The store's `wakeAhead`, and the warnings that it adds to those of the database. */
export function clockRecovery(
  database: SqlDatabase,
  clock: WatchedClock,
  jobs: Pick<Store, "saveJobs" | "waitingWorks">,
): Required<Pick<Store, "wakeAhead" | "onWarning">> {
  const { run, now } = database;
  const sql = clockStatements(database);
  const hasFutureTimestamps = futureTimestampCheck(database, sql.findAhead);
  const warnings = emitter<[StoreWarning]>();
  let warnedAt = -Infinity;
  /** A step that is not recovered from yet. It is 0 at first: one may have preceded the start. */
  let pendingMs: number | undefined = 0;

  const rewindDelays = async (work: string, lane: string): Promise<void> => {
    let after: readonly unknown[] = [now(), "", ""];
    for (;;) {
      const rows = await run(sql.listDelayed, [work, lane, ...after]);
      const page = await readListed(database, rows);
      const writes = page.flatMap((record) => rewoundDelay(record, now(), SKEW_MS) ?? []);
      if (writes.length > 0) await jobs.saveJobs(writes);
      if (rows.length < PAGE && !isCutBySize(page)) return;
      const { dueAt, namespace, id } = page.at(-1) ?? jobOf(rows.at(-1) as Row);
      after = [dueAt, namespace, id];
    }
  };

  /** Reads every waiting Job, so it runs only when a step has left evidence. */
  const rewindWaits = async (): Promise<void> => {
    for (const { work } of await jobs.waitingWorks())
      for (const lane of ["fifo", "delayed"]) await rewindDelays(work, lane);
    await run(sql.rewindReservations, [now()]);
    // The listings are last, because they are the evidence if this process dies now.
    for (const text of [sql.rewindLeases, sql.rewindListings]) {
      const at = now();
      await run(text, [at, at + SKEW_MS]);
    }
  };

  const warn = (stepMs: number): void => {
    if (performance.now() - warnedAt < WARNING_INTERVAL_MS) return;
    warnedAt = performance.now();
    const message =
      `the clock was set back by about ${Math.round(stepMs / 1000)} s, so Jobs that were ` +
      "waiting reach their activeDeadlineSeconds later by that much\nhelp: cancel those that " +
      "must not start late, and have the time service slew the clock instead of stepping it";
    warnings.emit({ code: "clockSetBack", message });
  };

  return {
    async wakeAhead() {
      const observedMs = clock.takeStepMs();
      if (observedMs > 0) pendingMs = (pendingMs ?? 0) + observedMs;
      if (pendingMs === undefined && !(await hasFutureTimestamps())) return;
      const knownMs = pendingMs ?? 0;
      const heartbeatAt = firstInstant(await run(sql.getLastHeartbeat, [])) ?? -Infinity;
      const at = now();
      for (const text of [sql.rewindSchedules, sql.rewindJobs, sql.rewindPause])
        await run(text, [at, at + SKEW_MS]);
      const stepMs = Math.max(knownMs, heartbeatAt - at);
      if (stepMs > SKEW_MS || (await run(sql.findDelayedAhead, [at + SKEW_MS])).length > 0)
        await rewindWaits();
      if (stepMs > SKEW_MS) warn(stepMs);
      await database.notify("jobs");
      // Another step may have been noticed meanwhile.
      if (pendingMs === knownMs) pendingMs = undefined;
    },
    onWarning(listener) {
      const ends = [warnings.listen(listener), database.onWarning?.(listener)];
      return () => ends.forEach((end) => void end?.());
    },
  };
}

/**
 * Tells, every few seconds, whether `wakeAhead` has work. Another process can store a time from
 * before a step after this one has recovered from it.
 */
function futureTimestampCheck(database: SqlDatabase, findAhead: string): () => Promise<boolean> {
  let notBefore = -Infinity;
  return async () => {
    const began = performance.now();
    if (began < notBefore) return false;
    notBefore = began + MIN_SEARCH_INTERVAL_MS;
    const rows = await database.run(findAhead, [database.now() + SKEW_MS]);
    const waitMs = Math.min(
      (performance.now() - began) * SEARCH_SHARE,
      12 * MIN_SEARCH_INTERVAL_MS,
    );
    notBefore = Math.max(notBefore, began + waitMs);
    return rows.length > 0;
  };
}

/** Unless stated otherwise, $1 is now and $2 is now plus the skew. */
function clockStatements({ table, skipLocked }: SqlDialect) {
  const [jobs, workers] = [table("jobs"), table("workers")];
  // The listing of a worker that has left expires one lease before its last heartbeat.
  const leaseMs = `abs(w.expires_at - w.seen_at) + ${LEASE_MARGIN_MS}`;
  const reservationEnd = `(select $1 + max(${leaseMs}) from ${workers} w)`;
  const isAhead = (limit: string): string =>
    `status = 'pending' and worker is null and due_at > ${limit} and created_at > ${limit}`;
  const hasNoStart = `(run is null or run not like '%"startAt"%')`;
  // Its new due time is before its creation, which shows that it has been moved.
  const isDebounced = (limit: string): string => `debounce_key like 'debounce:%'
    and history is null and due_at >= created_at and due_at - created_at < created_at - ${limit}`;
  return {
    /** Finds a schedule, a heartbeat or a new Job beyond $1, which here is now plus the skew. */
    findAhead: `select 1 as found
      where (select true from ${table("schedules")} where base_at > $1 and wake_at + 0 > $1
          order by base_at limit 1)
        or (select true from ${workers} where seen_at > $1 limit 1)
        or (select true from ${jobs}
          where ${isAhead("$1")} and (history is null and ${hasNoStart} or ${isDebounced("$1")})
          order by created_at desc limit 1)
      ${INDEX_ORDER}`,

    /** The same for a new Job in a backoff or snooze. */
    findDelayedAhead: `select 1 as found from ${jobs}
      where ${isAhead("$1")} and history is not null and due_at >= created_at
      order by created_at desc limit 1
      ${INDEX_ORDER}`,

    getLastHeartbeat: `select max(seen_at) as at from ${workers}`,

    rewindSchedules: `update ${table("schedules")}
      set wake_at = $1
      where base_at > $2 and wake_at + 0 > $2`,

    /** A start time that the caller chose stays, and a debounced Job keeps its delay. */
    rewindJobs: `update ${jobs}
      set due_at = $1
        + case when debounce_key like 'debounce:%' then due_at - created_at else 0 end
      where ${isAhead("$2")} and (history is null and ${hasNoStart} or ${isDebounced("$2")})`,

    /** `since = until_at` marks a pause that was ended early. */
    rewindPause: `update ${table("pauses")}
      set since = $1, until_at = $1
      where since = until_at and until_at > $2`,

    /** Jobs with a computed due time. $1 is the handler, $2 the lane, $3 to $5 the previous Job. */
    listDelayed: `select ${LISTED_COLUMNS}
      from ${jobs} j
      where work = $1 and lane = $2 and due_at >= $3 and worker is null
        and (history is not null or ${hasNoStart})
        and (due_at, namespace, id) > ($3, $4, $5)
      order by due_at, namespace, id
      limit ${PAGE}`,

    /** Takes only $1. A reservation names no worker, so the longest lease bounds it. */
    rewindReservations: `update ${jobs}
      set reserved_until = ${reservationEnd},
        lease_expires_at = case when lease_expires_at is not null then ${reservationEnd} end
      where (namespace, id) in (select namespace, id from ${jobs}
        where due_at is not null and worker is null and reserved_until > ${reservationEnd}
        ${skipLocked})`,

    /** A row that is locked belongs to a live worker. */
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
