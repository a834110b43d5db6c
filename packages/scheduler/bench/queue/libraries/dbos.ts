import { peerLoader } from "../peers.ts";
import { isEmpty, type Job, type Library } from "./library.ts";

export const DBOS_VERSIONS = { "@dbos-inc/dbos-sdk": "5.3.0" } as const;
const NAME = "bench";

export const dbos: Library = {
  title: "DBOS",
  storage: "postgres",
  settings: { pollingMs: 1, poolSize: 30 },
  describe: ({ pollingMs, poolSize }) =>
    `${DBOS_VERSIONS["@dbos-inc/dbos-sdk"]}; a workflow without steps, \`partitionConcurrency\`, ` +
    `polling every ${pollingMs} ms, ${poolSize} connections; keeps finished Jobs`,
  async open({ location, peersFolder, handlers, settings, observer, load }) {
    const { DBOS, DBOSClient } = peerLoader(peersFolder)("@dbos-inc/dbos-sdk");
    DBOS.registerWorkflow(async (job: Job) => handlers[job.work]?.(job.input), { name: NAME });
    DBOS.setConfig({
      name: NAME,
      systemDatabaseUrl: location,
      systemDatabasePoolSize: settings.poolSize,
      runAdminServer: false,
      enableOTLP: false,
      tracingEnabled: false,
      logLevel: "error",
    });
    // Only a launch creates the tables. Nothing runs before the queue is registered.
    await DBOS.launch();
    await DBOS.shutdown();
    const client = await DBOSClient.create({ systemDatabaseUrl: location, applicationName: NAME });
    const enqueue = (job: Job): Promise<unknown> =>
      client.enqueue({ queueName: NAME, workflowName: NAME, queuePartitionKey: job.group }, job);
    return {
      enqueue,
      enqueueMany: (jobs) => Promise.all(jobs.map(enqueue)),
      async start(workerConcurrency) {
        // A running executor would only discover the queue at its next refresh.
        await client.registerQueue(NAME, {
          workerConcurrency,
          partitionConcurrency: load.groups?.limit,
          minPollingIntervalMs: settings.pollingMs,
        });
        await DBOS.launch();
      },
      isDrained: () =>
        isEmpty(observer, "select from dbos.workflow_status where status <> 'SUCCESS'"),
    };
  },
};
