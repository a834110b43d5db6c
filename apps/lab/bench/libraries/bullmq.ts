import { peerLoader } from "../base/peers.ts";
import {
  abort,
  isPostgres,
  type Job,
  type Library,
  type Place,
  type Queue,
  type Setup,
  SLOTS,
  STEADY_POOL_SIZE,
  type Target,
} from "./library.ts";
import { counter, list, type Trial } from "./trial.ts";

export const bullmq: Library = {
  title: "BullMQ on Redis",
  storage: "redis",
  packages: ["bullmq", "ioredis"],
  settings: { workers: 1, removeOnComplete: 0, slotsPerWorker: 5 },
  supports: ({ groups }) => groups === undefined,
  openQueue,
  client,
};

export const bullmqPostgres: Library = {
  title: "BullMQ on PostgreSQL",
  storage: "postgres",
  packages: ["bullmq", "ioredis", "pg"],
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
  openQueue,
};

export interface BullJob<Data = number> {
  readonly name: string;
  readonly data: Data;
  readonly attemptsMade: number;
  readonly attemptsStarted: number;
  log(line: string): Promise<unknown>;
  updateProgress(progress: object): Promise<void>;
  moveToDelayed(at: number, token: string): Promise<void>;
  getChildrenValues(): Promise<object>;
  waitUntilFinished(events: unknown): Promise<unknown>;
}

export interface BullClient {
  readonly queue: { add(name: string, data?: unknown): Promise<BullJob> };
  readonly events: unknown;
}

type Handler = (job: BullJob, token: string) => unknown;

/** Returns BullMQ's classes for the target's storage, its URL, and the name of its queue. */
function locate({ location, peersFolder }: Target) {
  const peer = peerLoader(peersFolder)("bullmq");
  const classes = isPostgres(location) ? peer.withBackend(peer.createPostgresBackend) : peer;
  const [url, name = "bench"] = location.split("#");
  return { classes, url, name };
}

async function openQueue(setup: Setup): Promise<Queue> {
  const { location, handlers, settings, load } = setup;
  const { classes, url, name: prefix } = locate(setup);
  const { FlowProducer, Queue, Worker } = classes;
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
  let parent = async (_: BullJob<Job["input"]>): Promise<void> => {};

  const retention = removeOnComplete ? { removeOnComplete: { count: 0 } } : {};
  const attempts = load.failEvery ? 2 : undefined;
  const entryOf = ({ work: name, input: data, priority }: Job): object =>
    priority || attempts ? { name, data, opts: { priority, attempts } } : { name, data };
  const dispatch = (job: BullJob<Job["input"]>): unknown =>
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

/** Returns a ready instance of one of BullMQ's classes, for the trial's queue. */
export async function open(place: Place, className: string, handler?: Handler, options?: object) {
  const { classes, url, name } = locate(place);
  const leading = { FlowProducer: [], Worker: [name, handler] }[className] ?? [name];
  const instance = new classes[className](...leading, { connection: { url }, ...options });
  place.cleanup.defer(() => instance.close(true));
  await instance.waitUntilReady();
  return instance;
}

export async function client(place: Place): Promise<BullClient> {
  const queue = await open(place, "Queue");
  return { queue, events: await open(place, "QueueEvents", undefined, { lastEventId: "0" }) };
}

export async function start(place: Place, handler: Handler, options?: object) {
  const succeeded = counter();
  const run: Handler = async (job, token) => handler(job, token);
  const worker = await open(place, "Worker", run, { concurrency: SLOTS, ...options });
  worker.on("completed", succeeded.add);
  return { queue: await open(place, "Queue"), worker, succeeded };
}

export function jobs({ size }: Trial, optionsAt: (index: number) => object = () => ({})): object[] {
  return list(size, (index) => ({ name: "w", data: index, opts: optionsAt(index) }));
}

/** Times Jobs from `addBulk` until each has stored a success. */
export async function drain(
  trial: Trial,
  handler: Handler,
  optionsAt?: (index: number) => object,
  workerOptions?: object,
): Promise<void> {
  const { queue, succeeded } = await start(trial, handler, workerOptions);
  const bulk = jobs(trial, optionsAt);
  await trial.time(() => Promise.all([queue.addBulk(bulk), succeeded.reached(trial.size)]));
}

export interface Flow {
  readonly name?: string;
  readonly children?: readonly Flow[];
}

/** Times trees of Jobs until `successes` of their Jobs have succeeded. */
export async function runFlows(
  trial: Trial,
  trees: readonly Flow[],
  successes: number,
  handler: Handler = () => {},
): Promise<void> {
  const { queue, succeeded } = await start(trial, handler);
  const producer = await open(trial, "FlowProducer");
  const inQueue = ({ name = "w", children }: Flow): object => ({
    name,
    queueName: queue.name,
    children: children?.map(inQueue),
  });
  const flows = trees.map(inQueue);
  await trial.time(() => Promise.all([producer.addBulk(flows), succeeded.reached(successes)]));
}

/** Returns a queue without a worker, whose Jobs have all run once with `handler`. */
export async function withHistory(trial: Trial, handler: Handler = () => {}) {
  const { queue, worker, succeeded: ended } = await start(trial, handler);
  worker.on("failed", ended.add);
  await Promise.all([queue.addBulk(jobs(trial)), ended.reached(trial.size)]);
  await worker.close(true);
  return queue;
}

/** Returns the options of a Job that replaces the pending one with this key. */
export function debounced(id: string, ms: number): object {
  return { delay: ms, deduplication: { id, ttl: ms, extend: true, replace: true } };
}
