// Abort an attempt that hangs, and retry it.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { createScheduler, defineWork } from "@mesh/scheduler";
import { sqliteStore } from "@mesh/scheduler/sqlite";

const errorCodes = [];
const download = defineWork({
  defaults: { attemptDeadlineSeconds: 1, backoffLimit: 1 },
  async handler({ attempt, signal }) {
    // Stands for `fetch(url, { signal })`. The deadline only aborts the signal, so pass it on.
    await sleep(attempt === 1 ? 60_000 : 0, undefined, { signal });
  },
  onError: ({ error }) => errorCodes.push(error.code),
});
const scheduler = createScheduler({ store: sqliteStore(":memory:"), work: { download } });
await scheduler.start();

const { id } = await scheduler.enqueue({ work: "download" });
const job = await scheduler.waitFor(id);
await scheduler.stop();

assert.deepEqual(errorCodes, ["deadline"]);
assert.deepEqual([job.status, job.attempts], ["succeeded", 2]);
console.log("the first attempt timed out, and the second succeeded");
