// Give each tenant two calls a minute, so that one tenant's backlog delays no other.
import assert from "node:assert/strict";
import { defineWork } from "@mesh/scheduler";
import { createTestScheduler } from "@mesh/scheduler/testing";

const calls = { acme: 0, globex: 0 };
const sync = defineWork({
  rateLimit: { starts: 2, perSeconds: 60, perGroup: true },
  handler({ group }) {
    calls[group] += 1;
  },
});
const scheduler = createTestScheduler({ now: "2027-03-01T12:00Z", work: { sync } });

// The tenant is the Job's group. A Job without one is exempt from per-group limits.
await scheduler.enqueueMany(Array.from({ length: 5 }, () => ({ work: "sync", group: "acme" })));
await scheduler.enqueue({ work: "sync", group: "globex" });

await scheduler.runDue();
assert.deepEqual(calls, { acme: 2, globex: 1 });

await scheduler.runUntil("2027-03-01T12:01:30Z");
assert.equal(calls.acme, 4);

await scheduler.runUntil("2027-03-01T12:02:30Z");
assert.equal(calls.acme, 5);
console.log("acme's backlog ran at two calls a minute, and globex did not wait for it");
