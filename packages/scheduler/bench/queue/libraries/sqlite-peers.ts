// Queues on a SQLite file. Both default to `synchronous = normal`, which can lose commits when the
// power fails, so they are set to sync every commit, as Mesh does.
import { setImmediate } from "node:timers/promises";
import { peerLoader, SQLITE_VERSIONS } from "../peers.ts";
import { abort, type Job, type Library, type Queue, type Setup } from "./library.ts";

const WORK = "work0";
const DURABLE = "pragma synchronous = full; pragma busy_timeout = 60000";
const DRIVER = `better-sqlite3 ${SQLITE_VERSIONS["better-sqlite3"]}, WAL, \`synchronous = full\``;
const YIELD_MS = 10;

export const liteque: Library = {
  title: "liteque",
  storage: "sqlite",
  settings: { pollMs: 10 },
  describe: ({ pollMs }) =>
    `${SQLITE_VERSIONS.liteque} on ${DRIVER}; claims without the asynchronous transaction that ` +
    `this driver refuses; polls every ${pollMs} ms; deletes finished Jobs`,
  open: openLiteque,
};

export const plainjob: Library = {
  title: "plainjob",
  storage: "sqlite",
  settings: { pollMs: 10 },
  describe: ({ pollMs }) =>
    `${SQLITE_VERSIONS.plainjob} on ${DRIVER}; one worker, because its calls are synchronous; ` +
    `polls every ${pollMs} ms; keeps finished Jobs`,
  open: openPlainjob,
};

async function openLiteque({ location, peersFolder, handlers, settings }: Setup): Promise<Queue> {
  const { buildDBClient, Runner, SqliteQueue } = peerLoader(peersFolder)("liteque");
  const db = buildDBClient(location, { runMigrations: true, walEnabled: true });
  const connection = db.session.client;
  connection.exec(DURABLE);
  // Its claim passes an asynchronous callback. Older drivers commit before that sends a statement,
  // and newer ones refuse it.
  db.transaction = async (work: (tx: unknown) => unknown) => {
    await yieldIfDue();
    return work(db);
  };
  const queue = new SqliteQueue(WORK, db, { defaultJobArgs: { numRetries: 0 } });
  const run = ({ data }: { data: Job["input"] }) => handlers[WORK]?.(data);
  return {
    enqueue: ({ input }) => queue.enqueue(input).then(yieldIfDue),
    async enqueueMany(jobs) {
      connection.exec("begin immediate");
      for (const { input } of jobs) await queue.enqueue(input);
      connection.exec("commit");
    },
    async start(concurrency) {
      const options = { concurrency, pollIntervalMs: settings.pollMs, timeoutSecs: 600 };
      new Runner(queue, { run }, options).run().catch(abort);
    },
    isDrained: async () => connection.prepare("select 1 from tasks limit 1").get() === undefined,
  };
}

async function openPlainjob({ location, peersFolder, handlers, settings }: Setup): Promise<Queue> {
  const load = peerLoader(peersFolder);
  const { better, defineQueue, defineWorker, JobStatus } = load("plainjob");
  const Database = load("better-sqlite3");
  const connection = new Database(location);
  const logger = { debug() {}, info() {}, warn: abort, error: abort };
  const queue = defineQueue({ connection: better(connection), logger });
  connection.exec(DURABLE);
  const run = ({ data }: { data: string }) => handlers[WORK]?.(JSON.parse(data)).then(yieldIfDue);
  return {
    async enqueue({ input }) {
      queue.add(WORK, input);
      await yieldIfDue();
    },
    async enqueueMany(jobs) {
      const inputs = jobs.map(({ input }) => input);
      queue.addMany(WORK, inputs);
    },
    async start() {
      const options = { queue, logger, pollIntervall: settings.pollMs };
      defineWorker(WORK, run, options).start().catch(abort);
    },
    isDrained: async (count) => queue.countJobs({ status: JobStatus.Done }) >= count,
  };
}

let yieldedAt = 0;
let nextTurn: Promise<void> | undefined;

/** Neither library returns to the event loop while it has Jobs, so no timer would fire. */
function yieldIfDue(): Promise<void> | undefined {
  if (performance.now() - yieldedAt < YIELD_MS) return undefined;
  nextTurn ??= setImmediate().then(() => {
    yieldedAt = performance.now();
    nextTurn = undefined;
  });
  return nextTurn;
}
