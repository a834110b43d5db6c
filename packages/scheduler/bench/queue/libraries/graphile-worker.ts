import { peerLoader, VERSIONS } from "../peers.ts";
import { abort, isEmpty, type Library } from "./library.ts";

export const graphileWorker: Library = {
  title: "graphile-worker",
  storage: "postgres",
  settings: { localQueueSize: 2000, batchDelayMs: 0, refetchDelayMs: 50, poolSize: 10 },
  describe: ({ localQueueSize, batchDelayMs, refetchDelayMs, poolSize }) =>
    `${VERSIONS["graphile-worker"]}; \`localQueue.size: ${localQueueSize}\`, ` +
    `\`completeJobBatchDelay: ${batchDelayMs}\`, a refetch delay of ${refetchDelayMs} ms, ` +
    `${poolSize} connections; deletes finished Jobs`,
  async open({ location, peersFolder, handlers, settings, observer }) {
    const { Logger, makeWorkerUtils, run } = peerLoader(peersFolder)("graphile-worker");
    const logger = new Logger(() => (level: string, message: string) => {
      if (level === "error") abort(message);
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
    return {
      enqueue: ({ work, input }) => producer.addJob(work, input),
      enqueueMany: (jobs) =>
        producer.addJobs(jobs.map(({ work, input }) => ({ identifier: work, payload: input }))),
      start: (concurrentJobs) =>
        run({
          preset: { worker: { ...worker, concurrentJobs } },
          taskList: handlers,
          noHandleSignals: true,
        }),
      isDrained: () => isEmpty(observer, "select from graphile_worker._private_jobs"),
    };
  },
};
