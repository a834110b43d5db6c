import { followsOutage } from "./leases.ts";
import type { WorkerState } from "./state.ts";

/** After how many leases without a free slot a worker counts as stalled. */
const STALL_LEASES = 10;
/** How long claims may find due Jobs and start none before a warning; at most one lease. */
const STARVED_MS = 10_000;

/**
 * Called after each claim. Emits `worker.stalled` once if the worker has free slots and due Jobs,
 * but keeps starting none. `late` counts the Jobs that arrived with too little of their lease left.
 */
export function noteClaim(worker: WorkerState, late: number, now: number): void {
  const { runtime, queues, leaseMs } = worker;
  const locked = [...queues.all.values()].filter(({ lockedClaims }) => lockedClaims > 0);
  // Locked Jobs are no stall after an outage, when claims skip expired reservations on purpose.
  if (late === 0 && (locked.length === 0 || followsOutage(worker))) {
    // Jobs that arrived late were put back, so that stall ends only when no queue is due.
    if (!worker.starvation?.isLate || [...queues.all.values()].every(({ dueAt }) => dueAt > now)) {
      worker.starvation = undefined;
    }
    return;
  }
  worker.starvation ??= { since: now, isLate: late > 0, isReported: false };
  const { starvation } = worker;
  const starvedMs = now - starvation.since;
  if (starvation.isReported || starvedMs < Math.min(STARVED_MS, leaseMs)) return;
  starvation.isReported = true;
  const names = locked.slice(0, 5).map(({ name }) => name);
  const cause =
    late > 0
      ? "claims take more than a third of a lease\n" +
        `help: check the database and the network, or raise leaseSeconds (${leaseMs / 1000})`
      : `due Jobs of ${names.join(", ")} are locked\n` +
        "help: end the transaction that holds them; see pg_stat_activity";
  const seconds = Math.round(starvedMs / 1000);
  const message = `slots are free, but no Job has started for ${seconds} s: ${cause}`;
  runtime.emit({ type: "worker.stalled", at: runtime.store.now(), message });
}

/**
 * Returns a periodic task that emits `worker.stalled` once if handlers hold every slot for a long
 * time while Jobs are queued.
 */
export function stallWatcher(worker: WorkerState): () => Promise<number> {
  const { runtime, leaseMs } = worker;
  const { store, emit } = runtime;
  let reportedFor: number | undefined;
  return async () => {
    const { progressAt, busy, running, concurrency, works } = worker;
    const at = store.now();
    const stalledMs = worker.clock.elapsed() - progressAt;
    const isFull = Math.min(busy, running.size) >= concurrency;
    if (!isFull || stalledMs < STALL_LEASES * leaseMs || reportedFor === progressAt) {
      return at + leaseMs;
    }
    const ids = Array.from(running, ({ record }) => `${record.id} (${record.work})`).slice(0, 5);
    const queued = await store.queuedWorks();
    if (queued.some(({ work, since }) => works.includes(work) && since <= at)) {
      reportedFor = progressAt;
      const message =
        `Jobs are waiting, and every slot has been busy for ${Math.round(stalledMs / 1000)} s: ` +
        `${ids.join(", ")}\nhelp: set attemptDeadlineSeconds on Jobs that can hang, or raise ` +
        `concurrency (${concurrency})`;
      emit({ type: "worker.stalled", at, message });
    }
    return at + leaseMs;
  };
}
