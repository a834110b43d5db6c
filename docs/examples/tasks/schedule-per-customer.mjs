// Send each customer a digest at 08:00 in their own time zone.
import assert from "node:assert/strict";
import { createTestScheduler } from "@mesh/scheduler/testing";

const sent = [];
const scheduler = createTestScheduler({
  now: "2027-03-01T00:00Z",
  work: { digest: ({ input, scheduledAt }) => sent.push([input.customer, scheduledAt]) },
});

// `key` gives each customer a schedule of the same name. Call this again to change the zone.
const subscribe = (customer, timezone) =>
  scheduler.apply({
    name: "digest",
    key: customer,
    schedule: "0 8 * * *",
    timezone,
    missed: "Latest",
    jobTemplate: { work: "digest", input: { customer } },
  });
const unsubscribe = (customer) => scheduler.remove("digest", { key: customer });

await subscribe("ada", "Europe/Berlin");
await subscribe("bob", "America/New_York");
await scheduler.runUntil("2027-03-02T00:00Z");

await unsubscribe("ada");
await scheduler.runUntil("2027-03-03T00:00Z");

assert.deepEqual(sent, [
  ["ada", new Date("2027-03-01T07:00Z")],
  ["bob", new Date("2027-03-01T13:00Z")],
  ["bob", new Date("2027-03-02T13:00Z")],
]);
console.log("each customer got a digest at 08:00 local time while subscribed");
