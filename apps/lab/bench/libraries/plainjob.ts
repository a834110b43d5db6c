// A queue on a SQLite file. Its default, `synchronous = normal`, can lose commits when the power
// fails, so it is set to sync every commit, as Mesh does.
import { setImmediate } from "node:timers/promises";
import { peerLoader } from "../base/peers.ts";
import { abort, type Library, type Queue, type Setup } from "./library.ts";

const WORK = "work0";
const DURABLE = "pragma synchronous = full; pragma busy_timeout = 60000";
const YIELD_MS = 10;

export const plainjob: Library = {
  title: "plainjob",
  storage: "sqlite",
  packages: ["plainjob", "better-sqlite3"],
  settings: { pollMs: 10 },
  openQueue,
};

async function openQueue({ location, peersFolder, handlers, settings }: Setup): Promise<Queue> {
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
let yieldToIo: Promise<void> | undefined;

/** The library does not return to the event loop while it has Jobs, so no timer would fire. */
function yieldIfDue(): Promise<void> | undefined {
  if (performance.now() - yieldedAt < YIELD_MS) return undefined;
  yieldToIo ??= setImmediate().then(() => {
    yieldedAt = performance.now();
    yieldToIo = undefined;
  });
  return yieldToIo;
}
