import { runInNewContext } from "node:vm";
import { describe, expect, it } from "vitest";
import {
  createJob,
  explainJobReason,
  isJobSpecError,
  isStateError,
  isTransitionError,
  type JobEvent,
  type JobPolicy,
  JobSpecError,
  type JobState,
  parseJobEvent,
  parseJobState,
  StateError,
  TransitionError,
  transitionJob,
} from "../src/index.ts";
import { at, atlas, stopped } from "./atlas.ts";

const context = { jobId: "j1", namespace: "default", now: at("09:00") };

function thrownBy(act: () => unknown): Error {
  try {
    act();
  } catch (error) {
    if (error instanceof Error) return error;
  }
  throw new Error("nothing was thrown");
}

const create = (spec: object, more: object = {}) =>
  thrownBy(() => createJob(spec as JobPolicy, { ...context, ...more }));

/** One for each code: `docs/reference/errors/jobs.md` lists the same. */
const texts: readonly [string, () => Error, string][] = [
  ["shape.missing", () => create({}), "invalid job spec\n  /name: name is missing"],
  [
    "shape.type",
    () => create({ name: "a", backoffLimit: "3" }),
    'invalid job spec\n  /backoffLimit: must be a whole number, found "3"',
  ],
  ["shape.empty", () => create({ name: "" }), "invalid job spec\n  /name: must not be empty"],
  [
    "shape.enum",
    () => create({ name: "a", backoff: { kind: "Linear" } }),
    'invalid job spec\n  /backoff/kind: must be one of None, Constant, Exponential, List, found "Linear"',
  ],
  [
    "shape.unknown-key",
    () => create({ name: "a", failurePolicy: { rules: [], maxignored: 1 } }),
    'invalid job spec\n  /failurePolicy/maxignored: "maxignored" is not a known field\n    help: write maxIgnored',
  ],
  [
    "shape.unknown-key",
    () => create({ name: "a", retries: 3 }),
    'invalid job spec\n  /retries: "retries" is not a known field\n    help: write backoffLimit',
  ],
  [
    "shape.too-deep",
    () => {
      const circle: { name: string; self?: unknown } = { name: "a" };
      circle.self = circle;
      return create(circle);
    },
    "invalid job spec\n  maps and lists nest deeper than 32 levels, or contain themselves\n    help: use fewer levels",
  ],
  [
    "shape.too-large",
    () => create({ name: "a", rows: Array(5000).fill(Array(255).fill(0)) }),
    "invalid job spec\n  there are more than 1048576 values\n    help: keep large data elsewhere",
  ],
  [
    "limit.range",
    () => create({ name: "a", backoffLimit: -1 }),
    "invalid job spec\n  /backoffLimit: must be a whole number from 0 to 10000, found -1",
  ],
  [
    "name.invalid",
    () => create({ name: "Atlas" }),
    'invalid job spec\n  /name: must be a DNS-1123 label, found "Atlas"\n    help: use 1 to 63 characters from a-z, 0-9 and -, with no - at the start or end',
  ],
  [
    "backoff.unused-delays",
    () => create({ name: "a", backoff: { kind: "List", delaysSeconds: [1, 2, 3, 4] } }),
    "invalid job spec\n  /backoff/delaysSeconds: there are 4 delays, but only 3 retries without backoffLimit\n    help: add backoffLimit: 4 to use every delay",
  ],
  [
    "job.name-in-use",
    () => create({ name: "a" }, { nameInUse: true }),
    "invalid job spec\n  /name: an active Job of this namespace has this name\n    help: choose another name, or wait until that Job has ended",
  ],
  [
    "job.event",
    () => thrownBy(() => transitionJob(atlas(), { type: "lost", at: 0 } as unknown as JobEvent)),
    'invalid job event\n  /type: must be the type of a job event, such as taskReported, found "lost"',
  ],
  [
    "job.task-id-used",
    () =>
      thrownBy(() =>
        transitionJob(atlas({ backoffLimit: 1 }), stopped("09:05", 1), { nextTaskId: "t1" }),
      ),
    'invalid job event\n  /nextTaskId: the Job already has a task with this id, found "t1"\n    help: use a new id for each attempt',
  ],
  [
    "version.unsupported",
    () => thrownBy(() => parseJobState({ v: 2 })),
    "stored job state is not valid\n  /v: this release supports version 1, found 2\n    help: read it with the release that wrote it, or a newer one",
  ],
  [
    "state.invariant",
    () => thrownBy(() => parseJobState({ ...atlas(), job: { ...atlas().job, attempts: 2 } })),
    "stored job state is not valid (2 problems)\n  /job/attempts: must be from 1 to 1\n  /job/taskIds: must have one id for each attempt and each ignored failure",
  ],
];

describe("an error", () => {
  it.each(texts)("%s says what, where and what to do", (code, make, text) => {
    const error = make();
    expect(error.message).toBe(text);
    expect((error as JobSpecError).diagnostics[0]).toMatchObject({ code, severity: "error" });
  });

  it("names the function that reads stored data, where a state was not read", () => {
    const cancel = { type: "cancelRequested", at: 0 } as const;
    for (const state of [undefined, JSON.stringify(atlas())]) {
      const error = thrownBy(() => transitionJob(state as unknown as JobState, cancel));
      expect(error.message).toMatch(/this is not the state of a Job\n {4}help: .* parseJobState$/);
    }
  });

  it("counts its problems when there are several", () => {
    expect(create({ name: "A", backoffLimit: -1 }).message).toMatch(/^invalid job spec \(2 /);
  });

  it("shows long and strange values short", () => {
    const show = (backoffLimit: unknown) => create({ name: "a", backoffLimit }).message;
    expect(show("x".repeat(1000))).toMatch(/, found "x{56}\.\.\.$/);
    expect(show([1])).toContain("found a list");
    expect(show({})).toContain("found a map");
    expect(show(false)).toContain("found false");
    expect(create({ name: "a", run: () => 1 }).message).toContain("found a function");
  });

  it("is recognized by its guard, whichever copy of the package made it", () => {
    const made = [new JobSpecError([]), new TransitionError([]), new StateError([])];
    const guards = [isJobSpecError, isTransitionError, isStateError];
    expect(guards.map((guard) => made.map(guard))).toEqual([
      [true, false, false],
      [false, true, false],
      [false, false, true],
    ]);
    const foreign = runInNewContext("({ [brand]: true })", {
      brand: Symbol.for("@mesh/jobs/StateError"),
    });
    expect(isStateError(foreign)).toBe(true);
    for (const value of [null, undefined, "StateError", new Error("a"), {}]) {
      expect(guards.some((guard) => guard(value))).toBe(false);
    }
  });

  it("has a name and goes into JSON with its problems", () => {
    const error = thrownBy(() => parseJobEvent({ type: "timeReached", at: "noon" }));
    expect(error.name).toBe("TransitionError");
    expect(JSON.parse(JSON.stringify(error))).toEqual({
      name: "TransitionError",
      message: error.message,
      diagnostics: (error as TransitionError).diagnostics,
    });
    expect(new JobSpecError([]).name).toBe("JobSpecError");
    expect(new StateError([]).name).toBe("StateError");
    expect(Object.keys(error)).not.toContain("brand");
  });
});

it("each reason has its words", () => {
  const words = (
    [
      "backoffLimit",
      "failurePolicy",
      "deadlineExceeded",
      "nodeLost",
      "outOfMemory",
      "neverStarted",
      "engineError",
      "unknown",
      "unknownTask",
      "taskOver",
      "jobEnded",
      "notForward",
      "tooEarly",
      "suspended",
      "alreadySuspended",
      "notSuspended",
      "alreadyDeleted",
    ] as const
  ).map(explainJobReason);
  expect(new Set(words).size).toBe(17);
  expect(explainJobReason("backoffLimit")).toBe("the retry limit was reached");
});
