// service URL LOG NAME: works, enqueues and cancels, and appends `event job name` lines to LOG.
// SIGUSR2 stops the enqueuing, and SIGTERM the process.
import { openSync, writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { WorkContext } from "@mesh/scheduler";
import pg from "pg";
import { createScheduler, postgresStore } from "./library.ts";

const [connectionString, logFile = "", name] = process.argv.slice(2);
const descriptor = openSync(logFile, "a");
const log = (event: string, id = "-"): void =>
  void writeSync(descriptor, `${event} ${id} ${name}\n`);

const LEASE_MS = 6_000;
/** Without an input it returns at once; otherwise it takes that many milliseconds. */
function task({ runId, input, signal }: WorkContext): Promise<void> | undefined {
  log("ran", runId);
  return typeof input === "number" ? sleep(input, undefined, { signal }) : undefined;
}

const scheduler = createScheduler({
  store: postgresStore(new pg.Pool({ connectionString })),
  leaseSeconds: LEASE_MS / 1000,
  // The handler named after the process lets a Job be sent to this process alone.
  work: { short: task, long: task, [`only-${name}`]: task },
  onEvent: ({ type, message }) => {
    if (/problem|failed|unreachable/.test(type)) log("problem", encodeURI(message));
  },
});

let isProducing = true;
process.once("SIGUSR2", () => {
  isProducing = false;
});
process.once("SIGTERM", () => void scheduler.stop().then(() => process.exit(0)));

async function enqueue(id: string, work: string, input?: number): Promise<void> {
  await scheduler.enqueue({ id, work, input });
  log("enqueued", id);
}

await scheduler.start({ concurrency: 10 });
// This Job outlasts its lease, so the other release must see the renewals.
await enqueue(`${name}-renewed`, "long", LEASE_MS + 2_000);
log("started");
for (let round = 0; isProducing; round += 1) {
  const id = `${name}-${round}`;
  await Promise.all([
    ...Array.from({ length: 10 }, (_, i) => enqueue(`${id}-${i}`, "short")),
    // A slow Job of a usually fast handler is prefetched, and then needs a lease.
    enqueue(`${id}-slow`, round % 10 === 0 ? "short" : "long", 100),
    enqueue(`${id}-cancel`, "short"),
  ]);
  await scheduler.cancel(`${id}-cancel`);
  await sleep(100);
}
log("idle");
