import type { WorkerState } from "./state.ts";

/** After how many leases without a free slot a worker counts as stalled. */
const STALL_LEASES = 10;

/** A pass that reports once when handlers hold every slot for long while Jobs are waiting. */
export function stallWatcher(worker: WorkerState): () => Promise<number> {
  const { runtime, works, leaseMs } = worker;
  const { store, emit } = runtime;
  let reportedFor: number | undefined;
  return async () => {
    const { progressAt, busy, running, concurrency } = worker;
    const at = store.now();
    const stalledMs = performance.now() - progressAt;
    const isFull = Math.min(busy, running.size) >= concurrency;
    if (!isFull || stalledMs < STALL_LEASES * leaseMs || reportedFor === progressAt) {
      return at + leaseMs;
    }
    const ids = Array.from(running, ({ record }) => `${record.id} (${record.work})`).slice(0, 5);
    if (((await store.nextDueAt(works, "waiting")) ?? Infinity) <= at) {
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
