// Retry a webhook with growing delays, but give up at once if its endpoint is gone.
import assert from "node:assert/strict";
import { defineWork, PermanentError } from "@mesh/scheduler";
import { createTestScheduler } from "@mesh/scheduler/testing";

// Stands for the HTTP statuses that each endpoint returns, in order.
const responses = { flaky: [503, 503, 200], gone: [410] };

const deliver = defineWork({
  // Without these, a Job fails with its first error.
  defaults: {
    backoffLimit: 5,
    backoff: { kind: "Exponential", delaySeconds: 10, maxSeconds: 600 },
  },
  handler({ input }) {
    const status = responses[input.endpoint].shift();
    if (status === 410) throw new PermanentError("the endpoint is gone");
    if (status !== 200) throw new Error(`HTTP ${status}`);
  },
});
const scheduler = createTestScheduler({ now: "2027-03-01T12:00Z", work: { deliver } });

const flaky = await scheduler.enqueue({ work: "deliver", input: { endpoint: "flaky" } });
const gone = await scheduler.enqueue({ work: "deliver", input: { endpoint: "gone" } });

const delivered = await scheduler.waitFor(flaky.id);
assert.deepEqual([delivered.status, delivered.attempts], ["succeeded", 3]);
assert.deepEqual(delivered.endedAt, new Date("2027-03-01T12:00:30Z")); // 10 seconds, then 20

const refused = await scheduler.waitFor(gone.id);
assert.deepEqual([refused.status, refused.attempts], ["failed", 1]);
console.log("one webhook arrived at the third attempt, and the other was not retried");
