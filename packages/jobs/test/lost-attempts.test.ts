import { expect, it } from "vitest";
import {
  createJob,
  currentTask,
  type JobEvent,
  type JobState,
  parseJobState,
  transitionJob,
} from "../src/index.ts";
import {
  crashIsolationMs,
  isLossTimeout,
  lateSuccess,
  withoutCancellation,
} from "../src/internal.ts";

const send = (state: JobState, event: JobEvent) => transitionJob(state, event).state as JobState;

/** A Job after attempts of one second each: `L` was lost, `F` failed. */
function after(endings: string, backoffLimit = 9): JobState {
  const spec = { name: "a", image: "busybox:1.36", backoffLimit, attemptDeadlineSeconds: 5 };
  const { state } = createJob(spec, { jobId: "j", namespace: "default", now: 0 });
  return [...endings].reduce<JobState>((before, ending, i) => {
    const reason = ending === "L" ? "nodeLost" : "unknown";
    const taskId = currentTask(before).id;
    return send(before, {
      type: "taskReported",
      taskId,
      at: (i + 1) * 1000,
      status: "failed",
      reason,
    });
  }, state);
}

it.each([
  ["", 9, 0],
  ["L", 9, 0],
  ["FL", 9, 0],
  ["LLF", 9, 0],
  ["LL", 9, 2000],
  ["L", 1, 2000],
])("after %j with backoffLimit %i an attempt is isolated for %i ms", (endings, limit, ms) => {
  expect(crashIsolationMs(after(endings, limit))).toBe(ms);
});

const late = { taskId: "j-1", at: 9_000 };

it.each(["L", "LL", "LF"])(
  "after %j the first attempt's late success completes the Job",
  (endings) => {
    const state = after(endings);
    const next = send(state, lateSuccess(state, late) as JobEvent);
    expect(parseJobState(next).job.status).toBe("succeeded");
  },
);

const retrying = send(after("L"), {
  type: "taskReported",
  taskId: "j-2",
  at: 1000,
  status: "running",
});

it.each([
  ["an attempt that was not lost", after("F")],
  ["a failed Job", after("L", 0)],
  ["a cancelled Job", send(retrying, { type: "cancelRequested", at: 2_000 })],
  ["a retry past its deadline", send(retrying, { type: "timeReached", at: 7_000 })],
])("a late success changes nothing for %s", (_, state) => {
  expect(lateSuccess(state, late)).toBeUndefined();
});

it.each([
  ["", false],
  ["LLLL", false],
  ["LLLLL", true],
  ["LLLLLF", false],
  ["LLLFLL", false],
])("after %j and a timeout of 5 s, that a loss is a timeout is %s", (endings, expected) => {
  expect(isLossTimeout(after(endings), 99_000)).toBe(expected);
});

it("after one loss past its timeout, a Job is blamed for another unless it has snoozed", () => {
  const lost = { type: "taskReported", status: "failed", reason: "nodeLost" } as const;
  const start = { type: "taskReported", status: "running", taskId: "j-2", at: 6_000 } as const;
  const second = send(send(after(""), { ...lost, taskId: "j-1", at: 5_000 }), start);
  expect(crashIsolationMs(second)).toBe(60_000);
  expect([10_999, 11_000].map((at) => isLossTimeout(second, at))).toEqual([false, true]);
  const snooze = { type: "taskSnoozed", taskId: "j-2", at: 6_000, until: 6_000 } as const;
  const woken = send(transitionJob(second, snooze).state as JobState, start);
  expect(isLossTimeout(woken, 11_000)).toBe(false);
});

it.each([true, false])("a success can overrule a cancellation (has started: %s)", (hasStarted) => {
  const report = { type: "taskReported", taskId: "j-1", at: 1 } as const;
  const before = hasStarted ? send(after(""), { ...report, status: "running" }) : after("");
  const cancelled = send(before, { type: "cancelRequested", at: 2 });
  const state = send(withoutCancellation(cancelled), {
    ...report,
    at: 3,
    status: "stopped",
    exitCode: 0,
  });
  expect(parseJobState(JSON.parse(JSON.stringify(state)))).toEqual(state);
  expect([state.job.status, state.job.completedAt]).toEqual(["succeeded", 3]);
});

it("a deletion is not overruled", () => {
  const running = send(after(""), {
    type: "taskReported",
    taskId: "j-1",
    at: 1,
    status: "running",
  });
  const deleted = send(running, { type: "deleteRequested", at: 2 });
  expect(withoutCancellation(deleted)).toBe(deleted);
});
