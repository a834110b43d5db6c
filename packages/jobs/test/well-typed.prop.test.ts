import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  assignableAt,
  createJob,
  currentTask,
  isTerminalTask,
  type JobPolicy,
  type JobState,
  nextRetry,
  parseJobEvent,
  parseJobState,
  promoteJob,
  type TransitionEvent,
  transitionJob,
} from "../src/index.ts";
import { CURRENT, events, policies, type RetryOptions, retryOptions } from "./well-typed.ts";

type State = JobState<JobPolicy>;

/** The only fields of a well-typed event for which no value can be substituted. */
const ESSENTIAL = /^\/(at|taskId|nodeId|until|deadlineSeconds|waits\/\d\/\w+)$/;

it("a value that compiles is accepted, or is refused by its field's name (J3, J4, J11)", async () => {
  const histories = fc.array(events, { minLength: 4, maxLength: 8 });
  let created = 0;
  await fc.assert(
    fc.property(policies, retryOptions, histories, (policy, options, history) => {
      const { seed: jobId = "", createdAt: now = 0 } = options;
      const state = unlessRefused(
        () => createJob(policy, { jobId, now }).state,
        (message) => expectNamed(message, { ...policy, jobId, now }),
      );
      const answer = unlessRefused(
        () => nextRetry(policy, options),
        (message) => {
          expectNamed(message, { ...policy, ...options });
          if (state) expect(message).toMatch(/^invalid options\n {2}\/now: /);
        },
      );
      if (state === undefined) return;
      created += 1;
      if (answer) expectSameRetries(state, policy, options);
      // A task that has started can also snooze.
      history.reduce(apply, apply(state, { ...reportOf(state, now), status: "running" }));
    }),
    { numRuns: 1000 },
  );
  expect(created).toBeGreaterThan(500);
});

/** Fails each attempt until the Job ends, and asks `nextRetry` each time. */
function expectSameRetries(first: State, policy: JobPolicy, options: RetryOptions): void {
  const { retryAfterMs, isPermanent, exitCode, reason } = options;
  const ending = { status: "failed", retryAfterMs, isPermanent, exitCode, reason } as const;
  let state = first;
  let now = Math.max(options.now, first.job.createdAt);
  for (let failures = 1; failures <= 20 && now < 1e14; failures += 1) {
    state = apply(state, { ...reportOf(state, now), ...ending });
    const start = assignableAt(state);
    if (start !== undefined && start < 1e14) {
      state = transitionJob(state, { type: "timeReached", at: start }).state ?? ended(state);
    }
    const at = assignableAt(state);
    const answer = nextRetry(policy, { ...options, failures, now });
    if (at === undefined) {
      expect(answer).toEqual({ retry: false, reason: state.job.reason });
      return;
    }
    expect(answer).toEqual({ retry: true, at, delaySeconds: (at - Math.floor(now)) / 1000 });
    now = at + 1000.5;
  }
}

/** The state after the event. It can be stored, and a report of an end has ended its task. */
function apply(state: State, given: TransitionEvent): State {
  const task = currentTask(state);
  const isCurrent = "taskId" in given && given.taskId === CURRENT;
  const event = isCurrent ? { ...given, taskId: task.id } : given;
  const step = unlessRefused(
    () => transitionJob(state, event),
    (message) => {
      const [, pointer = ""] = /(\/\S+): must be .+, found /.exec(message) ?? [];
      expect(pointer).toMatch(ESSENTIAL);
      expect(isUsual(pointer.split("/").slice(1).reduce(Reflect.get, event))).toBe(false);
    },
  );
  if (event.type !== "taskSnoozed" && event.type !== "retryRequested") {
    const parsed = unlessRefused(
      () => parseJobEvent(event),
      (message) => expectNamed(message, event),
    );
    expect(parsed && transitionJob(state, parsed)).toStrictEqual(step);
  }
  if (step?.state === undefined) return state;
  const next = step.state;
  for (const stored of [next, promoteJob(next, event.at) ?? next]) {
    expect(parseJobState(JSON.parse(JSON.stringify(stored)))).toStrictEqual(stored);
  }
  const texts = [next.job.snooze?.reason, ...next.tasks.map(({ message }) => message)];
  expect(/\0|\p{Surrogate}/u.test(texts.join(" "))).toBe(false);
  if (isCurrent && event.type === "taskReported" && isTerminalTask(event.status)) {
    expect(next.tasks[state.tasks.length - 1]?.finishedAt).toBeDefined();
  }
  return next;
}

function reportOf(state: State, at: number) {
  return { type: "taskReported", taskId: currentTask(state).id, at } as const;
}

/** Stands for a Job that reached its deadline, and whose record was removed at once. */
function ended(state: State): State {
  return { ...state, job: { ...state.job, status: "failed", reason: "deadlineExceeded" } };
}

/** A value that every essential field accepts. */
function isUsual(value: unknown): boolean {
  if (typeof value === "string") return value !== "";
  return Number.isInteger(value) && Number(value) > 0 && Number(value) < 1e14;
}

function unlessRefused<T>(call: () => T, onRefusal: (message: string) => void): T | undefined {
  try {
    return call();
  } catch (error) {
    expect(error).toHaveProperty("code");
    onRefusal((error as Error).message);
    return undefined;
  }
}

function expectNamed(message: string, fields: object): void {
  expect(message).toMatch(new RegExp(`(^|/)(${Object.keys(fields).join("|")})\\b`));
}
