// Enqueue a Job and wait for its result, as a request handler would.
import assert from "node:assert/strict";
import { createScheduler, defineWork } from "@mesh/scheduler";
import { sqliteStore } from "@mesh/scheduler/sqlite";

const countWords = defineWork({
  handler({ input }) {
    if (input.text === "") throw new Error("the text is empty");
    return { words: input.text.split(" ").length };
  },
});
const scheduler = createScheduler({
  store: sqliteStore(":memory:"),
  work: { countWords },
  onEvent: () => undefined, // one failure is expected, so print no warning
});
await scheduler.start();

async function count(text) {
  const { id } = await scheduler.enqueue({ work: "countWords", input: { text } });
  // This also resolves for a failed or cancelled Job. A timeout rejects, but cancels nothing.
  const job = await scheduler.waitFor(id, { timeoutSeconds: 10 });
  if (job.status !== "succeeded") throw new Error(`${job.status}: ${job.message}`);
  return job.result;
}

assert.deepEqual(await count("to be or not to be"), { words: 6 });
await assert.rejects(count(""), /the text is empty/);
await scheduler.stop();
console.log("one call got a result, and the other got its Job's error");
