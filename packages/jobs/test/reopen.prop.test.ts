import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  createJob,
  currentTask,
  deadlineOf,
  isTerminalTask,
  type JobPolicy,
  type JobState,
  parseJobState,
  transitionJob,
} from "../src/index.ts";
import { jobPolicies, jobStates } from "../src/testing.ts";

type State = JobState<JobPolicy>;

const create = (spec: JobPolicy) =>
  createJob(spec, { jobId: "j", namespace: "default", now: 0 }).state;
const retry = (state: State, at: number) => transitionJob(state, { type: "retryRequested", at });

/** Fails an attempt each second until the Job fails. Times in the trace are relative to the start. */
function exhaust(first: State, exitCode: number) {
  const start = first.job.updatedAt;
  const trace: unknown[] = [];
  let state = first;
  while (state.job.status !== "failed") {
    const { id: taskId, notBefore = start } = currentTask(state);
    const at = state.job.updatedAt + 1000;
    const step = transitionJob(state, {
      type: "taskReported",
      taskId,
      status: "failed",
      exitCode,
      at,
    });
    state = parseJobState(JSON.parse(JSON.stringify(step.state)));
    const { attempts, ignoredFailures, reason } = state.job;
    trace.push([attempts, ignoredFailures, reason, notBefore - start]);
  }
  return { state, trace };
}

it("each budget has the attempts, delays and deadline of the first (J4, J8)", async () => {
  await fc.assert(
    fc.property(jobPolicies(), fc.integer({ min: 1, max: 3 }), (spec, exitCode) => {
      const first = exhaust(create(spec), exitCode);
      let { state } = first;
      for (const at of [1e9, 2e9]) {
        const next = exhaust(retry(state, at).state as State, exitCode);
        expect(next.trace).toEqual(first.trace);
        expect(next.state.tasks.slice(0, state.tasks.length)).toEqual(state.tasks);
        state = next.state;
      }
    }),
  );
});

it("only a failed Job without a live task reopens, and only once (J5, J10)", async () => {
  await fc.assert(
    fc.property(jobStates(), (state) => {
      const step = retry(state, 0);
      const mayReopen =
        state.job.status === "failed" && isTerminalTask(currentTask(state).actualStatus);
      expect(step.effects.map(({ type }) => type)).toEqual(mayReopen ? ["startTask"] : []);
      if (!mayReopen) expect(step.state).toBe(state);
      expect(retry(parseJobState(step.state), 0).outcome).toBe("ignored");
    }),
  );
});

it("a refused retry says why, and a cancelled Job reopens only on request (J5, J10)", async () => {
  const endings = fc.constantFrom("cancelRequested", "deleteRequested", "timeReached", undefined);
  await fc.assert(
    fc.property(endings, fc.boolean(), fc.boolean(), (type, hasStopped, includesCancelled) => {
      let state = create({ name: "j", activeDeadlineSeconds: 1 });
      const report = { type: "taskReported", taskId: currentTask(state).id } as const;
      const events = [
        { ...report, status: "running", at: 0 } as const,
        ...(type ? [{ type, at: 1000 }] : []),
        ...(hasStopped ? [{ ...report, status: "stopped", exitCode: 0, at: 2000 } as const] : []),
      ];
      for (const event of events) state = transitionJob(state, event).state ?? state;
      const step = transitionJob(state, { type: "retryRequested", at: 0, includesCancelled });
      const ifReopenable = hasStopped ? undefined : "tooEarly";
      const reasons = {
        cancelRequested: includesCancelled ? ifReopenable : "jobEnded",
        deleteRequested: "alreadyDeleted",
        timeReached: ifReopenable,
        none: hasStopped ? "jobEnded" : "notForward",
      };
      expect(step.reason).toBe(reasons[type ?? "none"]);
    }),
  );
});

it("a retry can set the deadline of its budget, rounded up to seconds (J8)", async () => {
  const { state } = exhaust(create({ name: "j", activeDeadlineSeconds: 60 }), 1);
  const event = { type: "retryRequested", at: 5000 } as const;
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 1000 }), fc.constantFrom(0, 0.5), (seconds, less) => {
      const step = transitionJob(state, { ...event, deadlineSeconds: seconds - less });
      expect(deadlineOf(parseJobState(step.state).job)).toBe(5000 + seconds * 1000);
    }),
  );
  expect(() => transitionJob(state, { ...event, deadlineSeconds: 0 })).toThrow(
    "/deadlineSeconds: must be a positive number, found 0",
  );
});
