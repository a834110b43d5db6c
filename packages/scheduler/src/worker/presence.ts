import { hostname } from "node:os";
import type { Instant } from "@mesh/input";
import type { Store } from "../stores/store.ts";
import type { WorkerState } from "./state.ts";

/** Keeps a worker in the list of `workers()`. */
export interface Presence {
  /** Stores a heartbeat, and returns when the next one is due. */
  beat(): Promise<Instant>;
  /** Never rejects: after an error the entry expires by itself. */
  leave(): Promise<void>;
}

export function presenceOf(
  { flow, now }: Store,
  worker: Pick<WorkerState, "id" | "works" | "concurrency" | "leaseMs">,
): Presence {
  const startedAt = now();
  const save = async (validMs: number): Promise<void> => {
    const { id, works, concurrency } = worker;
    const seenAt = now();
    const identity = { id, host: hostname(), pid: process.pid, startedAt };
    await flow?.saveWorker({
      ...identity,
      works,
      concurrency,
      seenAt,
      expiresAt: seenAt + validMs,
    });
    await flow?.prune();
  };
  return {
    beat: () => save(worker.leaseMs).then(() => now() + worker.leaseMs / 3),
    leave: () => save(-worker.leaseMs).catch(() => undefined),
  };
}
