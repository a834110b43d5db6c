import { sumOf } from "../model/collections.ts";
import type { Runtime } from "../runtime/context.ts";
import { type InTurn, turns } from "../runtime/turns.ts";
import type { Scope } from "../stores/flow.ts";
import type { WorkerState } from "./state.ts";

// `start` and each `runDue` of one scheduler have a worker of their own, and share `perProcess`.

interface Siblings {
  readonly workers: Set<WorkerState>;
  /** Two claims at once could together exceed that limit. */
  readonly inTurn: InTurn;
  /** The pauses that are being stored. */
  readonly pausing: Set<Scope>;
}

const byRuntime = new WeakMap<Runtime, Siblings>();

/** The workers of this one's scheduler. Each adds and removes itself. */
export function siblingsOf({ runtime }: WorkerState): Siblings {
  const siblings = byRuntime.get(runtime) ?? {
    workers: new Set(),
    inTurn: turns(),
    pausing: new Set(),
  };
  byRuntime.set(runtime, siblings);
  return siblings;
}

/** The attempts of a queue that count against its `perProcess`. */
export function runningInProcess(worker: WorkerState, name: string): number {
  const isShared = worker.queues.all.get(name)?.report?.hasProcessLimit ?? true;
  const counted = isShared ? [...siblingsOf(worker).workers] : [worker];
  return sumOf(counted, ({ queues }) => queues.all.get(name)?.running ?? 0);
}
