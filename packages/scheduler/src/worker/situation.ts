import { ownExchange } from "../compat/exchange.ts";
import type { Plan, Situation } from "./plan.ts";
import type { Prefetch } from "./prefetch.ts";
import { dueQueues, findQueue, type Queue } from "./queues.ts";
import { hasTooManyUnstored } from "./reserved-jobs.ts";
import { siblingsOf } from "./siblings.ts";
import type { WorkerState } from "./state.ts";

/** Exchanges under way at once, on a database that can run several. */
const MAX_IN_FLIGHT = 3;

interface Cycle extends Pick<Situation, "pending" | "inFlight" | "now"> {
  /** False while claims rest after a failure. */
  readonly mayClaim: boolean;
}

/** Reads what `nextPlan` needs. Lists and queues are not copied, so it is valid for one plan. */
export function situationOf(worker: WorkerState, prefetch: Prefetch, cycle: Cycle): Situation {
  const { pending, inFlight, now } = cycle;
  const mayClaim = cycle.mayClaim && isReadyToClaim(worker, inFlight);
  const due = mayClaim ? claimableQueues(worker, now) : [];
  return {
    now,
    pending,
    inFlight,
    maxInFlight: worker.runtime.store.writers > 1 ? MAX_IN_FLIGHT : 1,
    queues: worker.queues.all,
    due,
    pace: worker.pace,
    concurrency: worker.concurrency,
    prefetch: worker.prefetch,
    busy: worker.busy,
    running: worker.running.size,
    hasTooManyUnstored: hasTooManyUnstored(worker),
    reserved: {
      size: prefetch.size(),
      target: due.length > 0 ? prefetch.target() : 0,
      room: prefetch.room(),
      freeBytes: prefetch.freeBytes(),
    },
  };
}

function isReadyToClaim(worker: WorkerState, inFlight: readonly Plan[]): boolean {
  // The methods of a caller's own store claim for all queues, so two calls could exceed a limit.
  const isSerial = ownExchange(worker.runtime.store) === undefined;
  return (
    worker.isListed &&
    !worker.isExclusive &&
    !worker.isStopped &&
    !(isSerial && inFlight.some(({ asks }) => asks.length > 0))
  );
}

/** A claim must not overtake a pause that this process is storing. */
function claimableQueues(worker: WorkerState, now: number): readonly Queue[] {
  const due = dueQueues(worker.queues, now);
  const { pausing } = siblingsOf(worker);
  if (pausing.size === 0) return due;
  const closed = new Set(Array.from(pausing, ({ work }) => findQueue(worker.queues, work)));
  return due.filter((queue) => !closed.has(queue));
}
