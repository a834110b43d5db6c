// On SIGTERM, finish the running Job, and leave the waiting one to the next worker.
import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { createScheduler } from "@mesh/scheduler";
import { sqliteStore } from "@mesh/scheduler/sqlite";

const finished = [];
const scheduler = createScheduler({
  store: sqliteStore(":memory:"),
  work: {
    async encode({ runId, signal }) {
      process.kill(process.pid, "SIGTERM"); // stands for a deploy that begins during this Job
      // The signal is aborted only if the Job outlasts the drain.
      await sleep(1000, undefined, { signal });
      finished.push(runId);
    },
  },
});
await scheduler.enqueueMany([
  { work: "encode", id: "first" },
  { work: "encode", id: "second" },
]);

const terminated = once(process, "SIGTERM");
await scheduler.start({ concurrency: 1 });
await terminated;
// Keep the drain below your platform's kill timeout, and close your own pool only afterwards.
await scheduler.stop();

assert.deepEqual(finished, ["first"]);
console.log("the running Job finished, and the waiting one did not start");
