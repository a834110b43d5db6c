// A worker process with one handler, `task`, that writes its attempts to a shared journal.
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { createScheduler, defineWork } from "@mesh/scheduler";
import { postgresStore } from "@mesh/scheduler/postgres";
import pg from "pg";
import type { Label, Note } from "../../chaos/flow-laws.ts";
import { journaled } from "../../chaos/flow-load.ts";

interface Input extends Label {
  readonly durationMs?: number;
  readonly hangsOnAttempt?: number;
  readonly failsOnAttempt?: number;
  /** Whether the attempt waits until the test creates the file `JOURNAL-open`. */
  readonly isGated?: boolean;
}

const { connectionString, schema, file, limits, slots } = JSON.parse(process.argv[2] ?? "");
const note = (entry: Note): void =>
  appendFileSync(file, `${JSON.stringify({ ...entry, pid: process.pid })}\n`);

const handler = journaled<Input>("task", note, async ({ input, attempt }) => {
  if (attempt === input.hangsOnAttempt) await new Promise(() => process.send?.("hanging"));
  while (input.isGated && !existsSync(`${file}-open`)) await sleep(10);
  await sleep(input.durationMs ?? 20);
  if (attempt === input.failsOnAttempt) throw new Error("the remote service is down");
});

const scheduler = createScheduler({
  store: postgresStore(new pg.Pool({ connectionString }), { schema }),
  leaseSeconds: 2,
  work: { task: defineWork({ ...limits, handler }) },
  onEvent({ type, jobId = "" }) {
    if (type === "job.succeeded") note({ type: "succeeded", run: jobId });
  },
});
process.on("disconnect", () => process.exit(1));
await scheduler.start({ concurrency: slots });
process.send?.("started");
