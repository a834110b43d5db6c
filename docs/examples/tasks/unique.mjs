// Ignore a request for an export while that user's previous export is unfinished.
import assert from "node:assert/strict";
import { createTestScheduler } from "@mesh/scheduler/testing";

const formats = [];
const scheduler = createTestScheduler({
  now: "2027-03-01T12:00Z",
  work: { exportData: ({ input }) => formats.push(input.format) },
});
const requestExport = (user, format) =>
  scheduler.enqueue({ work: "exportData", input: { user, format }, unique: user });

// The second request gets the first Job, and its own input is discarded.
const first = await requestExport("ada", "csv");
const second = await requestExport("ada", "pdf");
assert.deepEqual([second.id, second.isNew], [first.id, false]);
await scheduler.runDue();

// Unlike an `id`, the key is free as soon as its Job has finished.
const third = await requestExport("ada", "json");
assert.equal(third.isNew, true);
await scheduler.runDue();

assert.deepEqual(formats, ["csv", "json"]);
console.log("three requests caused two exports");
