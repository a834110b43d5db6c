import { peerLoader, VERSIONS } from "../peers.ts";
import { forEachIndex } from "../tasks/load.ts";
import { abort, isEmpty, type Job, type Library } from "./library.ts";

const QUEUE = "bench";

export const pgBoss: Library = {
  title: "pg-boss",
  storage: "postgres",
  settings: { batchSize: 4000, groupBatchSize: 500, localConcurrency: 2, poolSize: 10 },
  describe(settings, load) {
    const { batchSize, localConcurrency } = fetchOptions(settings, load?.hasGroups === true);
    return (
      `${VERSIONS["pg-boss"]}; one queue, ${load?.hasGroups ? "`groupConcurrency`, " : ""}` +
      `\`batchSize: ${batchSize}\`, \`localConcurrency: ${localConcurrency}\`, ` +
      `\`burstWhenBatchFull\`, polling every 0.5 s, ${settings.poolSize} connections; ` +
      "the batch handlers share the concurrency; keeps finished Jobs"
    );
  },
  async open({ location, peersFolder, handlers, settings, observer, load: { groups } }) {
    const { PgBoss } = peerLoader(peersFolder)("pg-boss");
    const { batchSize, localConcurrency } = fetchOptions(settings, groups !== undefined);
    const { poolSize } = settings;
    const boss = new PgBoss({ connectionString: location, max: poolSize }).on("error", abort);
    await boss.start();
    await boss.createQueue(QUEUE);
    const options = {
      batchSize,
      ...(groups && { groupConcurrency: groups.limit }),
      localConcurrency,
      burstWhenBatchFull: true,
      pollingIntervalSeconds: 0.5,
    };
    return {
      enqueue: (job) => boss.send(QUEUE, job),
      enqueueMany: (jobs) =>
        boss.insert(
          QUEUE,
          jobs.map((data) => (groups ? { data, group: { id: data.group } } : { data })),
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

/** With groups, a second fetcher finds its batch short and then waits for the next poll. */
function fetchOptions(
  { batchSize = 1, groupBatchSize = 1, localConcurrency = 1 }: Library["settings"],
  hasGroups: boolean,
): { batchSize: number; localConcurrency: number } {
  return hasGroups
    ? { batchSize: groupBatchSize, localConcurrency: 1 }
    : { batchSize, localConcurrency };
}
