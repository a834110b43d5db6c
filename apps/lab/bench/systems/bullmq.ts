import { SLOTS } from "../features/feature.ts";
import { counter, list, type Trial } from "../features/trial.ts";
import { peerLoader } from "../peers.ts";

type Place = Pick<Trial, "location" | "peersFolder" | "cleanup">;

export interface BullJob {
  readonly name: string;
  readonly data: number;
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

/** Returns a ready instance of one of BullMQ's classes, for the trial's queue. */
export async function open(place: Place, className: string, handler?: Handler, options?: object) {
  const [url, name] = place.location.split("#");
  const leading = { FlowProducer: [], Worker: [name, handler] }[className] ?? [name];
  const Class = peerLoader(place.peersFolder)("bullmq")[className];
  const instance = new Class(...leading, { connection: { url }, ...options });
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
