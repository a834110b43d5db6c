// Poll an external service. Between polls the Job holds no slot, and it uses no retries.
import assert from "node:assert/strict";
import { defineWork } from "@mesh/scheduler";
import { createTestScheduler } from "@mesh/scheduler/testing";

// Stands for what the service reports at each poll.
const statuses = ["queued", "encoding", "done"];

const awaitVideo = defineWork({
  // Only this deadline limits how often the Job can snooze.
  defaults: { activeDeadlineSeconds: 3600 },
  handler({ snooze }) {
    if (statuses.shift() !== "done") return snooze({ seconds: 30 });
    return { file: "video.mp4" };
  },
});
const scheduler = createTestScheduler({ now: "2027-03-01T12:00Z", work: { awaitVideo } });

const { id } = await scheduler.enqueue({ work: "awaitVideo" });
await scheduler.runDue();
assert.equal((await scheduler.whyJob(id)).reason, "snoozed");

const job = await scheduler.waitFor(id, { timeoutSeconds: 3600 });
assert.deepEqual([job.result, job.attempts], [{ file: "video.mp4" }, 1]);
assert.deepEqual(job.endedAt, new Date("2027-03-01T12:01Z"));
console.log("the video was ready at the third poll, within one attempt");
