import { deepStrictEqual } from "node:assert";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  archiveTasks,
  createJob,
  currentTask,
  type JobPolicy,
  type JobState,
  parseJobState,
  type Task,
  type TransitionEvent,
  transitionJob,
} from "../src/index.ts";
import { jobPolicies } from "../src/testing.ts";

type State = JobState<JobPolicy>;

const create = (spec: JobPolicy) =>
  createJob(spec, { jobId: "j", namespace: "default", now: 0 }).state;

function eventFor(state: State, starts: boolean): TransitionEvent {
  const { id: taskId, notBefore = 0 } = currentTask(state);
  const at = Math.max(state.job.updatedAt, notBefore) + 1;
  if (state.job.status === "failed" && starts) return { type: "retryRequested", at };
  if (starts) return { type: "taskReported", taskId, status: "running", at };
  return { type: "taskReported", taskId, status: "failed", exitCode: 1, at };
}

it("a Job with archived tasks goes on as it would with all of them", async () => {
  const steps = fc.array(fc.boolean(), { minLength: 30, maxLength: 60 });
  await fc.assert(
    fc.property(jobPolicies(), steps, (spec, starts) => {
      let whole: State = create(spec);
      let short = whole;
      const archive: Task[] = [];
      for (const event of starts) {
        const step = transitionJob(whole, eventFor(whole, event));
        if (step.state === undefined || step.state.job.updatedAt > 1e13) return;
        const own = transitionJob(short, eventFor(short, event));
        deepStrictEqual([own.effects, own.wake], [step.effects, step.wake]);
        const { state, tasks } = archiveTasks(own.state as State, 3);
        whole = step.state;
        short = parseJobState(JSON.parse(JSON.stringify(state)));
        archive.push(...tasks);
      }
      const { archived = { count: 0, started: 0 }, ...job } = short.job;
      expect({ ...job, taskIds: whole.job.taskIds }).toEqual(whole.job);
      expect([...archive, ...short.tasks]).toEqual(whole.tasks);
      const started = archive.flatMap(({ startedAt }) => startedAt ?? []);
      const [firstStartedAt] = archive.flatMap((one) => one.firstStartedAt ?? one.startedAt ?? []);
      expect(archived).toEqual({ count: archive.length, started: started.length, firstStartedAt });
    }),
  );
});

it.each([2, 3.5, Number.NaN])("refuses to keep %s tasks", (keep) => {
  expect(() => archiveTasks(create({ name: "a" }), keep)).toThrow(/whole number of at least 3/);
});
