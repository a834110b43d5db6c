import { peerLoader, VERSIONS } from "../peers.ts";
import {
  abort,
  isEmpty,
  type Job,
  type Library,
  PLANNED_FAILURE,
  STEADY_POOL_SIZE,
} from "./library.ts";

export const graphileWorker: Library = {
  title: "graphile-worker",
  storage: "postgres",
  settings: {
    localQueueSize: 2000,
    batchDelayMs: 0,
    refetchDelayMs: 50,
    poolSize: 10,
    reservedPerSlot: 10,
    steadyPoolSize: STEADY_POOL_SIZE,
    steadyLocalQueueSize: 10,
    steadyBatchDelayMs: 250,
  },
  supports: ({ globalLimit, groups }) => !globalLimit && (groups?.limit ?? 1) === 1,
  describe(settings, use) {
    if (use?.isSteady) {
      return (
        `${VERSIONS["graphile-worker"]}; \`localQueue.size: ${settings.steadyLocalQueueSize}\`, ` +
        `\`completeJobBatchDelay: ${settings.steadyBatchDelayMs}\`, no refetch delay, ` +
        `${settings.steadyPoolSize} connections; for tenants, named queues without batching; ` +
        "deletes finished Jobs"
      );
    }
    const { localQueueSize, batchDelayMs, refetchDelayMs, poolSize, reservedPerSlot } = settings;
    return use?.isTimed
      ? `${VERSIONS["graphile-worker"]}; a local queue of ${reservedPerSlot} Jobs per slot, ` +
          `batched completions and failures, ${poolSize} connections; for groups, named queues ` +
          "without batching and a connection per slot; deletes finished Jobs"
      : `${VERSIONS["graphile-worker"]}; \`localQueue.size: ${localQueueSize}\`, ` +
          `\`completeJobBatchDelay: ${batchDelayMs}\`, a refetch delay of ${refetchDelayMs} ms, ` +
          `${poolSize} connections; deletes finished Jobs`;
  },
  async open({ location, peersFolder, handlers, settings, observer, load }) {
    const { Logger, makeWorkerUtils, run } = peerLoader(peersFolder)("graphile-worker");
    const logger = new Logger(() => (level: string, message: string) => {
      if (level === "error" && !message.includes(PLANNED_FAILURE)) abort(message);
    });
    const { localQueueSize: size = 1, batchDelayMs, refetchDelayMs, poolSize } = settings;
    const shared = { connectionString: location, maxPoolSize: poolSize, logger };
    const producer = await makeWorkerUtils(shared);
    await producer.migrate();
    const refetchDelay = { durationMs: refetchDelayMs, threshold: size - 1 };
    const worker = {
      ...shared,
      localQueue: refetchDelayMs ? { size, refetchDelay } : { size },
      completeJobBatchDelay: batchDelayMs,
    };
    const timedWorker = (slots: number): object =>
      // The local queue would take several Jobs of one named queue at once.
      load.groups
        ? { ...shared, maxPoolSize: slots + 1 }
        : {
            ...shared,
            localQueue: { size: slots * (settings.reservedPerSlot ?? 1) },
            completeJobBatchDelay: batchDelayMs,
            failJobBatchDelay: batchDelayMs,
          };
    // A local queue polls once for all slots. With groups it must fetch one Job at a time, and a
    // delayed completion would keep the named queue locked.
    const steadyWorker = {
      ...shared,
      localQueue: {
        size: Math.min(settings.steadyLocalQueueSize ?? 1, load.groups ? 1 : Infinity),
      },
      completeJobBatchDelay: load.groups ? -1 : settings.steadyBatchDelayMs,
    };
    const workerFor = (slots: number): object => {
      if (load.steadyRole) return steadyWorker;
      return load.handlerMs ? timedWorker(slots) : worker;
    };
    const tasks = Object.entries(handlers).map(([name, handler]) => [
      name,
      (input: Job["input"], { job }: { job: { attempts: number } }) => handler(input, job.attempts),
    ]);
    return {
      enqueue: ({ work, input, group }) => producer.addJob(work, input, { queueName: group }),
      enqueueMany: (jobs) =>
        producer.addJobs(
          jobs.map(({ work, input, priority, group }) => ({
            identifier: work,
            payload: input,
            priority,
            queueName: group,
          })),
        ),
      start: (concurrentJobs) =>
        run({
          preset: {
            worker: { ...workerFor(concurrentJobs), concurrentJobs },
          },
          taskList: Object.fromEntries(tasks),
          noHandleSignals: true,
        }),
      isDrained: () => isEmpty(observer, "select from graphile_worker._private_jobs"),
    };
  },
};
