import { performance } from "node:perf_hooks";
import type { Instant } from "@mesh/input";
import { inNeutralContext } from "../../model/neutral-context.ts";
import type { Exec } from "../database.ts";
import type { InternalStore } from "../store.ts";
import type { PooledSessions } from "./pooled-sessions.ts";
import { within } from "./transaction.ts";

const READ_MS = 10_000;
/** How often an idle process checks, without a query, whether it was suspended. */
const CHECK_MS = 1_000;
/** A clock query with a longer round trip is imprecise, and gives only bounds for the time. */
const LATE_MS = 100;
const TRIES = 5;
/** A larger correction means that the server's clock was set. */
const JUMP_MS = 500;
/**
 * The time that other processes are given, after the server's clock has jumped, to read it again
 * and renew their leases.
 */
const SETTLE_MS = 60_000;

/**
 * How far the wall clock is ahead of the monotonic clock. This grows while the process is
 * suspended, because the monotonic clock stands still then.
 */
const wallLead = (): number => Date.now() - performance.now();

interface ClockUser {
  /** Whether a scheduler of this process is started. */
  isWorker(): boolean;
  /** Called when the database's clock has jumped forward or back. */
  onJump(): void;
}

export type DatabaseClock = ReturnType<typeof databaseClock>;

/**
 * Tracks the database's clock. It is queried periodically and extrapolated with the monotonic
 * clock, so a wrong or changed wall clock on this machine has no effect.
 */
export function databaseClock(sessions: PooledSessions, { isWorker, onJump }: ClockUser) {
  let offset = wallLead();
  let leadAtReading = offset;
  let refreshing: Promise<void> | undefined;
  let isKnown = false;
  let isStarted = false;
  /** The clock offset before the last jump, and until when other processes may still use it. */
  let previous = { offset, until: -Infinity };
  let reading: ReturnType<typeof setInterval> | undefined;
  const now = (): Instant => Math.floor(performance.now() + offset);
  const correct = (next: number): void => {
    const before = offset;
    offset = next;
    if (!isStarted || Math.abs(next - before) <= JUMP_MS) return;
    // Do not report a clock jump if this process was only suspended, as a serverless function is. A
    // worker does report it, because the other workers may have been suspended too.
    if (isStale() && !isWorker()) return;
    previous = { offset: before, until: performance.now() + SETTLE_MS };
    onJump();
  };
  /** The offset closest to the current one that fits the server's timestamp `at`. */
  const nearest = (at: number, sentAt: number): number =>
    Math.min(Math.max(offset, at - performance.now()), at - sentAt);
  const read = async (exec: Exec): Promise<void> => {
    const [sentAt, lead] = [performance.now(), wallLead()];
    const rows = await exec("select extract(epoch from clock_timestamp())::float8 as at", []);
    const took = performance.now() - sentAt;
    const at = Number((rows[0] as { at: unknown }).at) * 1000;
    correct(took > LATE_MS && isKnown ? nearest(at, sentAt) : at - sentAt - took / 2);
    isKnown ||= took <= LATE_MS;
    leadAtReading = lead;
  };
  // The client is checked out first, so that a wait for the pool does not skew the reading.
  const readAgain = () => sessions.withSession(({ execBare }) => read(execBare));
  // True if the process may have been suspended since the last reading. A wall clock that was set
  // forward looks the same, so only a new query can tell the time.
  const isStale = (): boolean => isStarted && wallLead() - leadAtReading > LATE_MS;
  const readShared = (): Promise<void> => {
    refreshing ??= inNeutralContext(readAgain).finally(() => {
      refreshing = undefined;
    });
    return refreshing;
  };
  return {
    now,
    isStale,
    async refresh(transaction?: unknown): Promise<void> {
      // Repeat, because the process may be suspended again during the query.
      for (let tries = 0; isStale() && tries < TRIES; tries += 1) {
        await (transaction === undefined ? readShared() : read(within(transaction)));
      }
    },
    /**
     * Like `now`, but shortly after the clock has jumped forward, returns the time by the old
     * clock, which other processes may still use.
     */
    earliest: (): Instant =>
      performance.now() < previous.until
        ? Math.min(now(), Math.floor(performance.now() + previous.offset))
        : now(),
    read,
    readAgain,
    /**
     * Call this before sending a statement that also returns the server's time, and pass that time
     * to the returned function. It corrects the clock without an extra query.
     */
    watch(): (at: Instant) => void {
      const sentAt = performance.now();
      return (at) => {
        const next = nearest(at, sentAt);
        if (Math.abs(next - offset) > LATE_MS) correct(next);
      };
    },
    async start() {
      for (let tries = 0; !isKnown && tries < TRIES; tries += 1) await readAgain();
      isKnown = true;
      isStarted = true;
      let checks = 0;
      reading = setInterval(() => {
        checks += 1;
        if (isStale() || checks % (READ_MS / CHECK_MS) === 0) readShared().catch(() => {});
      }, CHECK_MS);
      reading.unref();
    },
    stop() {
      clearInterval(reading);
      isKnown = false;
      isStarted = false;
    },
  };
}

/**
 * Wraps a store so that it queries the database's clock again before a lease or deadline counts as
 * expired. Another process may have written it after a clock jump that this process has not
 * noticed.
 */
export function withDatabaseClock(store: InternalStore, clock: DatabaseClock): InternalStore {
  const confirmed = async <T>(reading: Promise<readonly T[]>): Promise<readonly T[]> => {
    const found = await reading;
    if (found.length > 0) await clock.readAgain();
    return found;
  };
  return {
    ...store,
    clock: { isStale: clock.isStale, refresh: clock.refresh },
    lapsedJobs: async (...query) =>
      (await confirmed(store.lapsedJobs(...query))).filter(
        (job) => (job.leaseExpiresAt ?? job.reservedUntil ?? -Infinity) <= clock.earliest(),
      ),
    overdueJobs: (limit) => confirmed(store.overdueJobs(limit)),
  };
}
