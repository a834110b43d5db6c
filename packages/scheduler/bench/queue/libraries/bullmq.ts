import { peerLoader, VERSIONS } from "../peers.ts";
import { abort, type Job, type Library } from "./library.ts";

export const bullmq: Library = {
  title: "BullMQ",
  storage: "redis",
  settings: { workers: 1, removeOnComplete: 0 },
  describe: ({ workers, removeOnComplete }) =>
    `${VERSIONS.bullmq} on Redis; one queue, ${workers} \`Worker\`; ` +
    `${removeOnComplete ? "deletes" : "keeps"} finished Jobs`,
  async open({ location, peersFolder, handlers, settings }) {
    const { Queue, Worker } = peerLoader(peersFolder)("bullmq");
    const [url, queueName] = location.split("#");
    const connection = { url };
    const queue = new Queue(queueName, { connection }).on("error", abort);
    await queue.waitUntilReady();
    const { workers = 1, removeOnComplete } = settings;
    const retention = removeOnComplete ? { removeOnComplete: { count: 0 } } : {};
    const dispatch = ({ name, data }: { name: string; data: Job["input"] }): unknown =>
      handlers[name]?.(data);
    return {
      enqueue: ({ work, input }) => queue.add(work, input),
      enqueueMany: (jobs) =>
        queue.addBulk(jobs.map((job) => ({ name: job.work, data: job.input }))),
      async start(concurrency) {
        const options = { connection, concurrency: Math.ceil(concurrency / workers), ...retention };
        for (let i = 0; i < workers; i += 1) {
          new Worker(queueName, dispatch, options).on("error", abort);
        }
      },
      isDrained: async () => (await queue.getJobCountByTypes("waiting", "active", "failed")) === 0,
    };
  },
};
