import { EventEmitter } from "node:events";
import { SLOTS } from "../features/feature.ts";
import { counter, list, type Trial } from "../features/trial.ts";
import { peerLoader } from "../peers.ts";
import { poolOf } from "./mesh.ts";

type Place = Pick<Trial, "system" | "location" | "peersFolder" | "cleanup">;

/** Batches fetches and results. It would start several Jobs of one named queue at once. */
const BATCHED = { localQueue: { size: 10 * SLOTS }, completeJobBatchDelay: 0 };

function load(place: Place) {
  const library = peerLoader(place.peersFolder)("graphile-worker");
  const pgPool = poolOf(place).on("connect", (connection) => connection.on("error", () => {}));
  return { library, options: { pgPool, logger: new library.Logger(() => () => {}) } };
}

export async function client(place: Place) {
  const { library, options } = load(place);
  const utils = await library.makeWorkerUtils(options);
  place.cleanup.defer(() => utils.release());
  await utils.migrate();
  return utils;
}

export async function start(place: Place, w: () => unknown, worker: object = {}) {
  const { library, options } = load(place);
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
