import type { FlowLimits, LimitChanges } from "@mesh/concurrency";
import { checkLimitChanges, patchOf } from "@mesh/concurrency/internal";
import { describeProblems, nearestName } from "@mesh/input";
import { knownRecords } from "../inspect/queue-names.ts";
import type { Defined } from "../model/enqueued-job.ts";
import { rangeError, typeError } from "../model/errors.ts";
import { type QueueView, readQueues } from "../monitor/queues.ts";
import type { Runtime } from "../runtime/context.ts";
import type { HandlerRecord } from "../stores/flow.ts";
import { queueDirectory } from "../stores/queue-directory.ts";
import { check, checkNames, workName } from "../validation/input.ts";

/** The scheduler's methods for queues. A handler without `queue` is a queue of its own. */
export interface QueueCalls {
  /** Lists the queues by name, with their handlers, limits, pause and Jobs. */
  queues(): Promise<readonly QueueView[]>;
  /**
   * Overrides the limits that it names in all processes, also across deploys, and adds to earlier
   * calls. `null` for a limit removes it, and `null` for `limits` resets all to those of the code.
   * A limit of 0 is refused: pause the queue instead. Running Jobs finish.
   * Rejects with `notFound` if neither this process nor any worker has declared the queue.
   */
  setLimits(queue: string | Defined, limits: LimitChanges | null): Promise<void>;
}

export function queueCalls(ready: () => Promise<Runtime>): QueueCalls {
  return {
    async queues(unexpected?: unknown) {
      checkNames("queues", unexpected, []);
      const runtime = await ready();
      return readQueues(runtime.store, await knownRecords(runtime));
    },
    async setLimits(queue: string, limits, unexpected?: unknown) {
      check(queue, workName, "setLimits takes the name of a queue");
      checkNames("setLimits", unexpected, []);
      if (limits !== null) checkLimits(queue, limits);
      const runtime = await ready();
      const { store, emit } = runtime;
      const records = await knownRecords(runtime);
      // A handler keeps its override while it is in another queue, in case of a rollback.
      const isReset = limits === null && records.some((one) => one.work === queue && one.override);
      const ordered = !isReset && presentLimits(queue, records).ordered;
      if (limits?.ordered === undefined) checkLimits(queue, { ...limits, ordered });
      const patch = limits === null ? undefined : patchOf(limits);
      if (patch !== undefined && Object.keys(patch).length === 0) return;
      await store.flow.saveOverride(queue, patch);
      const change = patch
        ? `overridden with ${JSON.stringify(limits)}`
        : "reset to those of the code";
      const message = `the limits of ${queue} were ${change}`;
      emit({ type: "work.changed", at: store.now(), work: queue, message });
    },
  };
}

function checkLimits(queue: string, limits: unknown): void {
  if (limits === undefined) {
    throw typeError("invalidArgument", "setLimits takes limits, or null to reset them");
  }
  const problems = checkLimitChanges(limits);
  if (problems.length === 0) return;
  throw typeError("invalidArgument", describeProblems(`invalid limits for ${queue}`, problems));
}

/** The limits in force for the queue. Throws unless `name` is a queue. */
function presentLimits(name: string, records: readonly HandlerRecord[]): FlowLimits {
  const { queues, find } = queueDirectory(records);
  const queue = find(name).name;
  if (queue !== name) {
    const fix = `set the limits of ${queue}`;
    throw typeError("invalidArgument", `${name} is a handler in the queue ${queue}: ${fix}`);
  }
  if (records.some(({ work }) => work === name)) return JSON.parse(find(name).limits ?? "{}");
  const similar = nearestName(
    name,
    queues.map((one) => one.name),
  );
  const fix = similar ? `did you mean ${similar}?` : "start a worker that has it; see queues()";
  throw rangeError("notFound", `there is no queue ${name}: ${fix}`);
}
