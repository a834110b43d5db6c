// flow-service URL JOURNAL NAME [idle]: works and enqueues under flow control, and appends what
// happens to JOURNAL. With `idle` it enqueues nothing. SIGTERM drains it.
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { EnqueuedJob, JobHandlers, Scheduler } from "@mesh/scheduler";
import pg from "pg";
import type { Note } from "../../chaos/flow-laws.ts";
import { journaled } from "../../chaos/flow-load.ts";
import { LIMITS } from "./flow-limits.ts";
import { createScheduler, postgresStore } from "./library.ts";

const [connectionString, file = "", name = "", mode] = process.argv.slice(2);
const note = (entry: Note | { type: "started" } | { type: "problem"; message: string }): void =>
  appendFileSync(file, `${JSON.stringify({ ...entry, pid: process.pid, by: name })}\n`);

const definitions = Object.entries(LIMITS).map(([work, limits]) => {
  const handler = journaled(work, note, () => sleep(20));
  return [work, { ...limits, handler }] as const;
});
const work: JobHandlers = {
  ...Object.fromEntries(definitions),
  // The journal has it under its queue's name, so the laws count both handlers together.
  joined: { queue: "limited", handler: journaled("limited", note, () => sleep(20)) },
  // It returns at once, so its Jobs are reserved.
  short: journaled("short", note, () => undefined),
};
const scheduler: Scheduler = createScheduler({
  store: postgresStore(new pg.Pool({ connectionString })),
  work,
  onEvent({ type, message, jobId = "" }) {
    if (type === "job.succeeded") note({ type: "succeeded", run: jobId });
    if (/problem|failed|unreachable/.test(type)) note({ type: "problem", message });
  },
});

const terminated = new Promise((resolve) => process.once("SIGTERM", resolve));
let isProducing = mode === undefined;
void terminated.then(() => {
  isProducing = false;
});

let sequence = 0;
const inGroup = (work: string, group: string): EnqueuedJob => {
  sequence += 1;
  return { work, group, priority: sequence % 3, input: { group, sequence } };
};
const times = (length: number, job: (i: number) => EnqueuedJob): EnqueuedJob[] =>
  Array.from({ length }, (_, i) => job(i));

await scheduler.start({ concurrency: 6 });
note({ type: "started" });
while (isProducing) {
  const jobs = await scheduler.enqueueMany([
    ...times(9, (i) => inGroup(i % 2 ? "limited" : "joined", `tenant-${i % 3}`)),
    ...times(4, (i) => inGroup("ordered", `${name}-${i % 2}`)),
    ...times(30, () => ({ work: "short", input: {} })),
    ...times(8, () => ({ work: "metered", input: {} })),
  ]);
  note({ type: "enqueued", runs: jobs.map(({ id }) => id) });
  for (let request = 0; request < 3; request += 1) {
    const input = { debounceKey: name, sequence: ++sequence };
    const debounce = { key: name, seconds: 0.02, maxSeconds: 0.05 };
    await scheduler.enqueue({ work: "debounced", input, debounce });
    note({ type: "debounced", ...input });
  }
  // Keeps the backlog short, however slow the machine is.
  await Promise.all(jobs.map(({ id }) => scheduler.waitFor(id, { timeoutSeconds: 90 })));
}
await terminated;
await scheduler.stop({ drainSeconds: 30 });
process.exit(0);
