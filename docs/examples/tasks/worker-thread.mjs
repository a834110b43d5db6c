// Run CPU-heavy work in a worker thread, which a timeout can end. Needs `npm install piscina`.
import assert from "node:assert/strict";
import { once } from "node:events";
import { isMainThread } from "node:worker_threads";
import { createScheduler, defineWork } from "@mesh/scheduler";
import { sqliteStore } from "@mesh/scheduler/sqlite";
import { Piscina } from "piscina";

// This runs in the thread, and never ends for 0. In a service, give it a file of its own.
export default function collatzSteps(start) {
  let steps = 0;
  for (let n = start; n !== 1; n = n % 2 === 0 ? n / 2 : 3 * n + 1) steps += 1;
  return steps;
}

if (isMainThread) {
  const threads = 1;
  const pool = new Piscina({ filename: import.meta.url, minThreads: threads, maxThreads: threads });
  const collatz = defineWork({
    // No Job spends its timeout waiting for a thread.
    concurrency: { perProcess: threads },
    defaults: { attemptDeadlineSeconds: 60 },
    // When the signal is aborted, the pool terminates the thread and starts another.
    handler: ({ input, signal }) => pool.run(input, { signal }),
  });
  const store = sqliteStore(":memory:");
  const scheduler = createScheduler({ store, work: { collatz }, onEvent() {} });
  await scheduler.start();
  const run = async (job) => {
    const { id } = await scheduler.enqueue({ work: "collatz", ...job });
    return scheduler.waitFor(id);
  };

  assert.equal((await run({ input: 6 })).result, 8);
  const threadExited = once(pool.threads[0], "exit");
  assert.equal((await run({ input: 0, attemptDeadlineSeconds: 1 })).status, "failed");
  await threadExited;
  assert.equal((await run({ input: 27 })).result, 111);

  await scheduler.stop();
  await pool.destroy();
  console.log("the timeout ended the endless loop, and the next Job succeeded");
}
