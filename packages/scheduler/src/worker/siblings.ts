import { sumOf } from "../model/collections.ts";
import type { WorkerRuntime } from "../runtime/context.ts";
import { type Mutex, mutex } from "../runtime/mutex.ts";
import type { Scope } from "../stores/flow.ts";
import type { WorkerState } from "./state.ts";

// One scheduler can have several workers: one for `start`, and one for each call of `runDue`. These
// siblings share the `perProcess` limits.

interface Siblings {
  readonly workers: Set<WorkerState>;
  /** Serializes the workers' claims, since two at once could together exceed `perProcess`. */
  readonly withClaimLock: Mutex;
  /** The pauses that are being stored. */
  readonly pausing: Set<Scope>;
}

const byRuntime = new WeakMap<WorkerRuntime, Siblings>();

/** The state shared by all workers of the same scheduler. Each worker adds and removes itself. */
export function siblingsOf({ runtime }: WorkerState): Siblings {
  const siblings = byRuntime.get(runtime) ?? {
    workers: new Set(),
    withClaimLock: mutex(),
    pausing: new Set(),
  };
  byRuntime.set(runtime, siblings);
  return siblings;
}

/** The number of a queue's running executions that count against its `perProcess` limit. */
export function runningInProcess(worker: WorkerState, name: string): number {
  const isShared = worker.queues.all.get(name)?.report?.hasProcessLimit ?? true;
  const counted = isShared ? [...siblingsOf(worker).workers] : [worker];
  return sumOf(counted, ({ queues }) => queues.all.get(name)?.running ?? 0);
}
