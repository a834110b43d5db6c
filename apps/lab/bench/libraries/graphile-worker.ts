import { peerLoader } from "../peers.ts";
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
      if (load.handlerMs) return timedWorker(slots);
      return load.groups ? shared : worker;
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
