import { peerLoader } from "../peers.ts";
import {
  abort,
  isPostgres,
  type Job,
  type Library,
  type Queue,
  type Setup,
  STEADY_POOL_SIZE,
} from "./library.ts";

export const bullmq: Library = {
  title: "BullMQ on Redis",
  storage: "redis",
  settings: { workers: 1, removeOnComplete: 0, slotsPerWorker: 5 },
  supports: ({ groups }) => groups === undefined,
  open,
};

export const bullmqPostgres: Library = {
  title: "BullMQ on PostgreSQL",
  storage: "postgres",
  settings: {
    ...bullmq.settings,
    // A `Worker` fills all its slots, one commit at a time, before it runs the first Job.
    workers: 4,
    slotsPerWorker: 10,
    poolSize: 5,
    steadyPoolSize: STEADY_POOL_SIZE,
    // Seconds between the polls of an idle `Worker`. Notifications wake it in between.
    drainDelay: 30,
  },
  // Every steady worker would need a pool and a listener for each limited handler.
  supports: ({ groups, globalLimit, steadyRole }) => !groups && !(globalLimit && steadyRole),
  open,
};

interface BullJob {
  readonly name: string;
  readonly data: Job["input"];
  readonly attemptsMade: number;
  getChildrenValues(): Promise<object>;
}

async function open({ location, peersFolder, handlers, settings, load }: Setup): Promise<Queue> {
  const peer = peerLoader(peersFolder)("bullmq");
  const { FlowProducer, Queue, Worker } = isPostgres(location)
    ? peer.withBackend(peer.createPostgresBackend)
    : peer;
  const [url, prefix = "bench"] = location.split("#");
  const { workers = 1, slotsPerWorker = 1, poolSize = 1, removeOnComplete, drainDelay } = settings;
  // On PostgreSQL, each `Queue` and `Worker` has its own pool, and a `Worker` also has a listener.
  const connectionOf = (max: number, migrate: boolean): object =>
    isPostgres(location) ? { connectionString: url, max, migrate } : { url };
  const connection = connectionOf(poolSize, true);
  // A limit applies to a whole queue, so each limited handler needs its own.
  const nameOf = (work: string): string => (load.globalLimit ? `${prefix}-${work}` : prefix);
  const queues = new Map();
  const queueOf = (work: string) => {
    const name = nameOf(work);
    if (!queues.has(name)) {
      queues.set(name, new Queue(name, { connection }).on("error", abort));
    }
    return queues.get(name);
  };
  const works = Object.keys(handlers);
  const [firstWork = ""] = works;
  // A steady worker enqueues nothing, and the server has few connections to spare.
  const queue = load.steadyRole === "worker" ? undefined : queueOf(firstWork);
  await queue?.waitUntilReady();
  const flows = load.hasParent ? new FlowProducer({ connection }).on("error", abort) : undefined;
  await flows?.waitUntilReady();
  let parent = async (_: BullJob): Promise<void> => {};

  const retention = removeOnComplete ? { removeOnComplete: { count: 0 } } : {};
  const attempts = load.failEvery ? 2 : undefined;
  const entryOf = ({ work: name, input: data, priority }: Job): object =>
    priority || attempts ? { name, data, opts: { priority, attempts } } : { name, data };
  const dispatch = (job: BullJob): unknown =>
    job.name === "parent" ? parent(job) : handlers[job.name]?.(job.data, job.attemptsMade + 1);
  const workerSize = (slots: number): number => {
    // Every idle `Worker` queries after a notification, so one is cheapest on a nearly empty queue.
    if (load.steadyRole) return slots;
    // A `Worker` fills its free slots one round trip at a time, so several small ones are faster.
    return load.handlerMs ? Math.max(1, slotsPerWorker) : Math.ceil(slots / workers);
  };
  const startWorkers = (work: string, slots: number): void => {
    const size = workerSize(slots);
    for (let left = slots; left > 0; left -= size) {
      const concurrency = Math.min(size, left);
      const options = {
        connection: connectionOf(Math.min(poolSize, concurrency + 1), false),
        concurrency,
        ...retention,
        ...(drainDelay && { drainDelay }),
      };
      new Worker(nameOf(work), dispatch, options).on("error", abort);
    }
  };
  return {
    enqueue: ({ work, input }) => queueOf(work).add(work, input),
    async enqueueMany(jobs) {
      if (!load.globalLimit) return queue.addBulk(jobs.map(entryOf));
      for (const work of works) {
        await queueOf(work).setGlobalConcurrency(load.globalLimit);
        await queueOf(work).addBulk(jobs.filter((job) => job.work === work).map(entryOf));
      }
    },
    runParent: (jobs) =>
      new Promise((resolve, reject) => {
        parent = async (job) => resolve(Object.values(await job.getChildrenValues()));
        const children = jobs.map((job) => ({ ...entryOf(job), queueName: prefix }));
        flows.add({ name: "parent", queueName: prefix, children }).catch(reject);
      }),
    async start(concurrency, { slotsByHandler = { [firstWork]: concurrency } } = {}) {
      for (const [work, slots] of Object.entries(slotsByHandler)) startWorkers(work, slots);
    },
    countSucceeded: () => queue.getCompletedCount(),
    isDrained: async () => (await queue.getJobCountByTypes("waiting", "active", "failed")) === 0,
  };
}
