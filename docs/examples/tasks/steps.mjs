// Fulfil an order in steps, so that a retry does not charge the card again.
import assert from "node:assert/strict";
import { defineWork } from "@mesh/scheduler";
import { createTestScheduler } from "@mesh/scheduler/testing";

const charges = [];
function charge(cents, key) {
  charges.push({ cents, key });
  return { receipt: `receipt-${charges.length}` };
}

const fulfil = defineWork({
  defaults: { backoffLimit: 3, backoff: { kind: "Constant", delaySeconds: 10 } },
  async handler({ input, step, attempt, idempotencyKey }) {
    // A crash just before a step is stored repeats it, so the provider also gets a key.
    const payment = await step("charge", () => charge(input.cents, `${idempotencyKey}:charge`));
    await step("ship", () => {
      if (attempt === 1) throw new Error("the warehouse is down");
    });
    return payment.receipt;
  },
});
const scheduler = createTestScheduler({ now: "2027-03-01T12:00Z", work: { fulfil } });

const { id } = await scheduler.enqueue({ work: "fulfil", input: { cents: 990 } });
const job = await scheduler.waitFor(id);

assert.deepEqual([job.result, job.attempts], ["receipt-1", 2]);
assert.equal(charges.length, 1);
console.log("the order took two attempts and one charge");
