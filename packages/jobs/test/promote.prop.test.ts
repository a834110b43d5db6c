import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  assignableAt,
  currentTask,
  deadlineOf,
  isLastAttempt,
  isTerminalJob,
  parseJobState,
  promoteJob,
  transitionJob,
} from "../src/index.ts";
import { jobStates } from "../src/testing.ts";

it("a promoted Job is assignable at once, with its attempts and deadline unchanged", async () => {
  await fc.assert(
    fc.property(jobStates(), (state) => {
      const at = state.job.updatedAt;
      const promoted = promoteJob(state, at);
      expect(promoted !== undefined).toBe((assignableAt(state) ?? at) > at);
      if (promoted === undefined) return;
      expect(assignableAt(parseJobState(promoted))).toBe(at);
      expect([promoted.job.attempts, deadlineOf(promoted.job)]).toEqual([
        state.job.attempts,
        deadlineOf(state.job),
      ]);
    }),
    { numRuns: 300 },
  );
});

it("an attempt is the last exactly if none can start after exit code 1", async () => {
  await fc.assert(
    fc.property(jobStates(), (state) => {
      if (isTerminalJob(state.job.status)) return;
      const { id: taskId } = currentTask(state);
      const at = state.job.updatedAt;
      const event = { type: "taskReported", status: "failed", exitCode: 1, taskId, at } as const;
      const next = transitionJob(state, event).state ?? state;
      const due = { type: "timeReached", at: currentTask(next).notBefore ?? at } as const;
      const { status } = transitionJob(next, due).state?.job ?? {};
      expect(isLastAttempt(state, at)).toBe(status !== "pending");
    }),
  );
});
