import { peerLoader } from "../base/peers.ts";
import {
  abort,
  isEmpty,
  type Job,
  type Library,
  type Place,
  type Queue,
  type Setup,
  STEADY_POOL_SIZE,
  type Target,
} from "./library.ts";
import { forEachIndex } from "./load.ts";
import { counter, list, type Trial } from "./trial.ts";

const QUEUE = "bench";
/** One for each connection of the default pool. With one for each slot, pg-boss is slower. */
const BATCH_FETCHERS = 10;

export const pgBoss: Library = {
  title: "pg-boss",
  storage: "postgres",
  packages: ["pg-boss"],
  settings: {
    batchSize: 4000,
    groupBatchSize: 500,
    localConcurrency: 2,
    poolSize: 10,
    reservedPerSlot: 10,
    steadyPoolSize: STEADY_POOL_SIZE,
    steadyBatchSize: 10,
    steadyLocalConcurrency: 1,
  },
  openQueue,
  client,
};

export interface BossClient {
  insert(queue: string, jobs: readonly object[]): Promise<unknown>;
}

/** Returns an instance that has not connected yet. */
export function create(place: Place) {
  const boss = construct(place).on("error", () => {});
  place.cleanup.defer(() => boss.stop({ graceful: false }));
  return boss;
}

/** Returns a started instance with the queue `w`. */
export async function client(place: Place) {
  const boss = await create(place).start();
  await boss.createQueue("w");
  return boss;
}

/**
 * Times Jobs from one `insert` until all are stored as completed. The fetchers are woken instead of
 * waiting for their poll.
 */
export async function drainBatches(
  trial: Trial,
  batchSize: number,
  handler: () => Promise<void>,
): Promise<void> {
  const [boss, handled] = [await client(trial), counter()];
  const options = { batchSize, burstWhenBatchFull: true, pollingIntervalSeconds: 0.5 };
  const run = async (batch: readonly unknown[]): Promise<void> => {
    await handler();
    batch.forEach(handled.add);
  };
  const fetchers = list(BATCH_FETCHERS, () => boss.work("w", options, run));
  const ids: readonly string[] = await Promise.all(fetchers);
  const jobs = list(trial.size, (index) => ({ data: { index } }));
  const unfinished = "select from pgboss.job where state <> 'completed' limit 1";
  await trial.time(async () => {
    await boss.insert("w", jobs);
    for (const id of ids) boss.notifyWorker(id);
    await handled.reached(trial.size);
    while ((await boss.getDb().executeSql(unfinished)).rows.length > 0);
  });
}

function construct({ location, peersFolder }: Target, options: object = {}) {
  const { PgBoss } = peerLoader(peersFolder)("pg-boss");
  return new PgBoss({ connectionString: location, ...options });
}

async function openQueue(setup: Setup): Promise<Queue> {
  if (setup.load.steadyRole) return openSteady(setup);
  const { handlers, settings, observer, load } = setup;
  const { groups } = load;
  const { batchSize, localConcurrency } = fetchOptions(settings, groups !== undefined);
  const boss = construct(setup, { max: settings.poolSize }).on("error", abort);
  await boss.start();
  await boss.createQueue(QUEUE, load.isOrdered ? { policy: "key_strict_fifo" } : {});
  const options = {
    batchSize,
    ...(groups && { groupConcurrency: groups.limit }),
    localConcurrency,
    burstWhenBatchFull: true,
    pollingIntervalSeconds: 0.5,
  };
  const queue: Queue = {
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
      isEmpty(observer, `select from pgboss.job where name = '${QUEUE}' and state <> 'completed'`),
  };
  return load.handlerMs ? { ...queue, ...timedOperations(boss, setup) } : queue;
}

interface FetchedJob {
  readonly id: string;
  readonly data: Job;
  readonly retryCount: number;
}

interface Boss {
  insert(queue: string, jobs: readonly object[]): Promise<unknown>;
  work(queue: string, options: object, run: (batch: FetchedJob[]) => unknown): Promise<string>;
  notifyWorker(id: string): void;
}

/**
 * A notification wakes every fetcher of its queue, and a fetcher waits for its whole batch. With a
 * queue per handler, a Job wakes few fetchers and never waits for the batch of another handler.
 */
async function openSteady(setup: Setup): Promise<Queue> {
  const { handlers, settings, observer, load } = setup;
  const isWorker = load.steadyRole === "worker";
  const boss = construct(setup, {
    max: settings.poolSize,
    useListenNotify: isWorker,
    supervise: isWorker,
    schedule: false,
  });
  await boss.on("error", abort).start();
  if (!isWorker) {
    for (const name of Object.keys(handlers)) await boss.createQueue(name, { notify: true });
  }
  const limit = load.globalLimit ?? load.groups?.limit;
  const options = {
    batchSize: settings.steadyBatchSize,
    localConcurrency: settings.steadyLocalConcurrency,
    burstWhenBatchFull: true,
    ...(limit && { groupConcurrency: limit }),
  };
  const enqueue = ({ work, input, group = work }: Job): Promise<unknown> =>
    boss.send(work, input, limit ? { group: { id: group } } : {});
  return {
    enqueue,
    enqueueMany: (jobs) => Promise.all(jobs.map(enqueue)),
    async start(concurrency) {
      const inSlot = createSlots(concurrency);
      for (const [name, handler] of Object.entries(handlers)) {
        await boss.work(name, options, async (batch: readonly { data: Job["input"] }[]) => {
          await Promise.all(batch.map(({ data }) => inSlot(() => handler(data))));
        });
      }
    },
    isDrained: () => isEmpty(observer, "select from pgboss.job where state <> 'completed'"),
  };
}

/** A handler's limit becomes the limit of a group with the handler's name. */
function timedOperations(
  boss: Boss,
  { handlers, settings, load }: Setup,
): Pick<Queue, "enqueueMany" | "start"> {
  const limit = load.globalLimit ?? load.groups?.limit;
  const keyOf = ({ work, group = work }: Job): object | undefined => {
    if (load.isOrdered) return { singletonKey: group };
    return limit ? { group: { id: group } } : undefined;
  };
  return {
    enqueueMany: (jobs) =>
      boss.insert(
        QUEUE,
        jobs.map((data) => ({ data, priority: data.priority, ...keyOf(data) })),
      ),
    async start(concurrency, { processes = 1 } = {}) {
      const inSlot = createSlots(concurrency);
      const run = ({ id, data, retryCount }: FetchedJob): Promise<object> =>
        inSlot(async () => handlers[data.work]?.(data.input, retryCount + 1)).then(
          () => ({ id, status: "completed" }),
          () => ({ id, status: "failed" }),
        );
      // A reserved Job counts against its limit, so a limited fetcher takes only what it can run.
      const fetchers = limit ? 1 : 2;
      const allowed = (limit ?? 0) * (load.groups?.count ?? Object.keys(handlers).length);
      const options = {
        batchSize: limit
          ? Math.min(concurrency, Math.ceil(allowed / processes))
          : Math.ceil((concurrency * (settings.reservedPerSlot ?? 1)) / fetchers),
        ...(limit && !load.isOrdered && { groupConcurrency: limit }),
        perJobResults: true,
        pollingIntervalSeconds: 0.5,
      };
      for (let i = 0; i < fetchers; i += 1) {
        const id: Promise<string> = boss.work(QUEUE, options, async (batch) => {
          const results = await Promise.all(batch.map(run));
          // Otherwise a batch that is not full is followed by the polling interval.
          boss.notifyWorker(await id);
          return results;
        });
        await id;
      }
    },
  };
}

/** Returns a function that runs at most `count` actions at a time, first come, first served. */
function createSlots(count: number): (action: () => Promise<unknown>) => Promise<void> {
  const waiting: (() => void)[] = [];
  let free = count;
  return async (action) => {
    if (free > 0) free -= 1;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    await action().finally(() => {
      const next = waiting.shift();
      if (next) next();
      else free += 1;
    });
  };
}

/** With groups, a second fetcher finds its batch short and then waits for the next poll. */
function fetchOptions(
  { batchSize = 1, groupBatchSize = 1, localConcurrency = 1 }: Library["settings"],
  hasGroups: boolean,
): { batchSize: number; localConcurrency: number } {
  return hasGroups
    ? { batchSize: groupBatchSize, localConcurrency: 1 }
    : { batchSize, localConcurrency };
}
