import { peerLoader, VERSIONS } from "../peers.ts";
import { forEachIndex } from "../tasks/load.ts";
import { abort, isEmpty, type Job, type Library } from "./library.ts";

const QUEUE = "bench";

export const pgBoss: Library = {
  title: "pg-boss",
  storage: "postgres",
  settings: { batchSize: 4000, localConcurrency: 2, poolSize: 10 },
  describe: ({ batchSize, localConcurrency, poolSize }) =>
    `${VERSIONS["pg-boss"]}; one queue, \`batchSize: ${batchSize}\`, ` +
    `\`localConcurrency: ${localConcurrency}\`, \`burstWhenBatchFull\`, polling every 0.5 s, ` +
    `${poolSize} connections; the batch handlers share the concurrency; keeps finished Jobs`,
  async open({ location, peersFolder, handlers, settings, observer }) {
    const { PgBoss } = peerLoader(peersFolder)("pg-boss");
    const { batchSize, localConcurrency = 1, poolSize } = settings;
    const boss = new PgBoss({ connectionString: location, max: poolSize }).on("error", abort);
    await boss.start();
    await boss.createQueue(QUEUE);
    const options = {
      batchSize,
      localConcurrency,
      burstWhenBatchFull: true,
      pollingIntervalSeconds: 0.5,
    };
    return {
      enqueue: (job) => boss.send(QUEUE, job),
      enqueueMany: (jobs) =>
        boss.insert(
          QUEUE,
          jobs.map((data) => ({ data })),
        ),
      start: (concurrency) =>
        boss.work(QUEUE, options, (batch: readonly { data: Job }[]) =>
          forEachIndex(batch.length, Math.ceil(concurrency / localConcurrency), (index) => {
            const job = batch[index]?.data;
            return job && handlers[job.work]?.(job.input);
          }),
        ),
      isDrained: () =>
        isEmpty(
          observer,
          `select from pgboss.job where name = '${QUEUE}' and state <> 'completed'`,
        ),
    };
  },
};
