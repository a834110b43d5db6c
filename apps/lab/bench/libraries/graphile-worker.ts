import { EventEmitter } from "node:events";
import { peerLoader } from "../base/peers.ts";
import {
  abort,
  isEmpty,
  type Job,
  type Library,
  PLANNED_FAILURE,
  type Place,
  type Queue,
  type Setup,
  SLOTS,
  STEADY_POOL_SIZE,
} from "./library.ts";
import { poolOf } from "./mesh.ts";
import { counter, list, type Trial } from "./trial.ts";

export const graphileWorker: Library = {
  title: "graphile-worker",
  storage: "postgres",
  packages: ["graphile-worker"],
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
  openQueue,
  client,
};

/** Batches fetches and results. It would start several Jobs of one named queue at once. */
const BATCHED = { localQueue: { size: 10 * SLOTS }, completeJobBatchDelay: 0 };

async function openQueue(setup: Setup): Promise<Queue> {
  const { location, peersFolder, handlers, settings, observer, load } = setup;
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
}

/** Returns the library, and the options that give it a pool of its own and silence it. */
function withPool(place: Place) {
  const library = peerLoader(place.peersFolder)("graphile-worker");
  const pgPool = poolOf(place).on("connect", (connection) => connection.on("error", () => {}));
  return { library, options: { pgPool, logger: new library.Logger(() => () => {}) } };
}

export async function client(place: Place) {
  const { library, options } = withPool(place);
  const utils = await library.makeWorkerUtils(options);
  place.cleanup.defer(() => utils.release());
  await utils.migrate();
  return utils;
}

export async function start(place: Place, w: () => unknown, worker: object = {}) {
  const { library, options } = withPool(place);
  const succeeded = counter();
  const runner = await library.run({
    ...options,
    events: new EventEmitter().on("job:success", succeeded.add),
    concurrency: SLOTS,
    noHandleSignals: true,
    taskList: { w },
    parsedCronItems: [],
    preset: { worker },
  });
  place.cleanup.defer(() => runner.stop());
  return { utils: await client(place), succeeded };
}

export function jobs({ size }: Trial, fieldsAt: (index: number) => object = () => ({})): object[] {
  return list(size, (index) => ({ identifier: "w", payload: { index }, ...fieldsAt(index) }));
}

/** Times Jobs from `addJobs` until each has succeeded and is deleted. */
export async function drain(
  trial: Trial,
  fieldsAt?: (index: number) => object,
  worker: object = BATCHED,
): Promise<void> {
  const { utils, succeeded } = await start(trial, () => {}, worker);
  const [bulk, pool] = [jobs(trial, fieldsAt), poolOf(trial)];
  const isLeft = async () =>
    (await pool.query("select from graphile_worker.jobs limit 1")).rowCount;
  await isLeft();
  await trial.time(async () => {
    await Promise.all([utils.addJobs(bulk), succeeded.reached(trial.size)]);
    while (await isLeft());
  });
}
