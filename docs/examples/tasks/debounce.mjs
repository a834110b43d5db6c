// Reindex a document once, five seconds after the last of several edits.
import assert from "node:assert/strict";
import { createTestScheduler } from "@mesh/scheduler/testing";

const indexed = [];
const scheduler = createTestScheduler({
  now: "2027-03-01T12:00:00Z",
  work: { reindex: ({ input }) => indexed.push(input.revision) },
});
const onEdit = (documentId, revision) =>
  scheduler.enqueue({
    work: "reindex",
    input: { documentId, revision },
    // Without `maxSeconds`, continuous edits would postpone the Job forever.
    debounce: { key: documentId, seconds: 5, maxSeconds: 60 },
  });

await onEdit("handbook", 1);
await scheduler.runUntil("2027-03-01T12:00:03Z");
await onEdit("handbook", 2);
await scheduler.runUntil("2027-03-01T12:00:06Z");
await onEdit("handbook", 3);

await scheduler.runUntil("2027-03-01T12:00:10Z");
assert.deepEqual(indexed, []);

await scheduler.runUntil("2027-03-01T12:00:11Z");
assert.deepEqual(indexed, [3]);
console.log("three edits caused one reindex, of the last revision");
