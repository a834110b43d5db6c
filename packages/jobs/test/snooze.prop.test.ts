import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  archiveTasks,
  assignableAt,
  createJob,
  currentTask,
  type JobPolicy,
  type JobState,
  parseJobState,
  type TransitionEvent,
  transitionJob,
} from "../src/index.ts";
import { decideDependencies } from "../src/internal.ts";

/** Sends an event about the current task, and checks that the new state can be stored. */
function send(state: JobState<JobPolicy>, fields: object): JobState<JobPolicy> {
  const event = { type: "taskReported", taskId: currentTask(state).id, at: 0, ...fields };
  return parseJobState(
    JSON.parse(JSON.stringify(transitionJob(state, event as TransitionEvent).state)),
  );
}

const running = (policy: object) =>
  send(createJob({ name: "j", ...policy }, { jobId: "j", namespace: "n", now: 0 }).state, {
    status: "running",
  });
const snoozed = { type: "taskSnoozed", until: 9_000 };

it("a Job fails after backoffLimit + 1 failures or a permanent one, however often it snoozes (J4)", async () => {
  const attempts = fc.array(fc.nat(4), { minLength: 6, maxLength: 6 });
  await fc.assert(
    fc.property(fc.nat(5), attempts, fc.nat(8), (backoffLimit, snoozes, permanent) => {
      let state = running({ backoffLimit });
      for (let attempt = 0; state.job.status !== "failed"; attempt += 1) {
        for (let i = 0; i < (snoozes[attempt] as number); i += 1) {
          state = send(state, snoozed);
          expect([assignableAt(state), state.job.attempts]).toEqual([9_000, attempt + 1]);
          state = send(state, { status: "running" });
        }
        state = send(state, { status: "failed", isPermanent: attempt === permanent });
        state = send(state, { status: "running" });
      }
      expect(state.tasks).toHaveLength(Math.min(backoffLimit, permanent) + 1);
      expect(state.job.reason).toBe(permanent <= backoffLimit ? "failurePolicy" : "backoffLimit");
    }),
  );
});

it("a snooze escapes neither a cancellation nor a deadline, and a repeat changes nothing", () => {
  const state = running({ attemptDeadlineSeconds: 1 });
  expect(send(send(state, { type: "cancelRequested" }), snoozed).job.status).toBe("cancelled");
  expect(send(send(state, { type: "timeReached", at: 1_000 }), snoozed).job.status).toBe("failed");
  expect(send(send(state, snoozed), { ...snoozed, until: 1 })).toEqual(send(state, snoozed));
});

it("a task keeps its first start through snoozes and archiving, but not its deadline", () => {
  let state = running({ backoffLimit: 5, attemptDeadlineSeconds: 1 });
  for (const at of [10_000, 20_000]) state = send(send(state, snoozed), { status: "running", at });
  expect(currentTask(state)).toMatchObject({ firstStartedAt: 0, startedAt: 20_000 });
  expect(transitionJob(state, { type: "timeReached", at: 20_999 }).wake?.at).toBe(21_000);
  for (let i = 0; i < 3; i += 1)
    state = send(send(state, { status: "failed", at: 20_000 }), { status: "running", at: 20_000 });
  const { archived } = archiveTasks(state, 3).state.job;
  expect(archived).toEqual({ count: 1, started: 1, firstStartedAt: 0 });
});

it.each([
  [[], "start"],
  [["succeeded", "succeeded"], "start"],
  [["succeeded", "running"], "wait"],
  [["failed"], "wait"],
  [["pending", "cancelled"], "cancel"],
  [["succeeded", "expired"], "cancel"],
] as const)("dependencies that are %j mean %s", (statuses, action) => {
  expect(decideDependencies(statuses.map((status) => ({ id: "a", status }))).action).toBe(action);
});
