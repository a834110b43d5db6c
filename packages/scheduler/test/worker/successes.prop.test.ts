import * as fc from "fast-check";
import { expect, it } from "vitest";
import { recordOfJob } from "../../src/jobs/enqueue.ts";
import { endOf } from "../../src/jobs/transitions.ts";
import { firstSuccessEvent, jobEvents } from "../../src/model/events.ts";
import { advanceJob, firstSuccess } from "../../src/model/writes.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import { memoryStore } from "../../src/testing.ts";

const optional = (min: number) => fc.option(fc.integer({ min, max: 5 }), { nil: undefined });
const policy = fc.record({
  backoffLimit: optional(0),
  ttlSecondsAfterFinished: optional(0),
  activeDeadlineSeconds: optional(1),
  attemptDeadlineSeconds: optional(1),
  countsLost: fc.boolean(),
});
const instant = fc.integer({ min: 1, max: 10_000 });

it("a first success is stored and reported exactly as the state machine would", async () => {
  await fc.assert(
    fc.property(policy, instant, instant, instant, (fields, createdAt, claimedAt, at) => {
      const runtime = runtimeOf({ store: memoryStore(() => createdAt) });
      const created = recordOfJob(runtime, { work: "a", ...fields }, "default");
      const record = { ...created, status: "running", worker: "w", claimedAt };
      const { state, event } = endOf({ record }, { status: "stopped", exitCode: 0 }, at);
      const { transition, write } = advanceJob(record, state, event, runtime.retention);
      const keepSeconds = fields.ttlSecondsAfterFinished ?? runtime.retention.jobSeconds;
      expect(firstSuccess(record, { at, keepSeconds })).toEqual(write);
      expect([firstSuccessEvent(record, at)]).toEqual(jobEvents(state, transition, at));
    }),
    { numRuns: 1_000 },
  );
});
