import type { Situation } from "./plan.ts";
import type { Prefetch } from "./prefetch.ts";
import { dueQueues, findQueue, type Queue } from "./queues.ts";
import { hasTooManyUnstored } from "./reserved-jobs.ts";
import { siblingsOf } from "./siblings.ts";
import { countHeld, type WorkerState } from "./state.ts";

/** The most concurrent exchanges of one worker, on a database that allows several writers. */
const MAX_IN_FLIGHT = 3;

interface Cycle extends Pick<Situation, "pending" | "inFlight" | "now"> {
  /** False during the delay that follows a failed exchange. */
  readonly mayClaim: boolean;
}

/**
 * The snapshot of a worker for `nextPlan`. It shares the worker's lists and queues, so it is valid
 * for one call only.
 */
export function situationOf(worker: WorkerState, prefetch: Prefetch, cycle: Cycle): Situation {
  const { pending, inFlight, now } = cycle;
  const isOpen = worker.isListed && !worker.isExclusive && !worker.isStopped;
  const mayClaim = cycle.mayClaim && isOpen && worker.countStarted < worker.maxStarted;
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
    running: countHeld(worker),
    batches: worker.batches,
    hasTooManyUnstored: hasTooManyUnstored(worker),
    reserved: {
      size: prefetch.size(),
      target: due.length > 0 ? prefetch.target() : 0,
      room: prefetch.room(),
      freeBytes: prefetch.freeBytes(),
    },
  };
}

/** The due queues, except those for which this process is still storing a pause. */
function claimableQueues(worker: WorkerState, now: number): readonly Queue[] {
  const due = dueQueues(worker.queues, now);
  const { pausing } = siblingsOf(worker);
  if (pausing.size === 0) return due;
  const closed = new Set(Array.from(pausing, ({ queue: work }) => findQueue(worker.queues, work)));
  return due.filter((queue) => !closed.has(queue));
}
