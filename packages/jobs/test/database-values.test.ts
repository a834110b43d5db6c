// The calls take times, ids and empty columns as a database driver returns them.
import { describe, expect, expectTypeOf, it } from "vitest";
import {
  activeRun,
  createJob,
  isLastAttempt,
  type JobPolicy,
  type JobState,
  nextRetry,
  parseJobEvent,
  parseJobState,
  parseRetryAfter,
  promoteJob,
  transitionJob,
  type When,
} from "../src/index.ts";

const NOW = Date.UTC(2027, 2, 1);
const backoff = { kind: "Constant", delaySeconds: 10 } as const;
const spec = { name: "mail", backoffLimit: 1, backoff, activeDeadlineSeconds: 60 };
const context = { jobId: "j", now: NOW };
const pending = createJob(spec, context).state;
const report = { type: "taskReported", taskId: "j-1" } as const;
const running = transitionJob(pending, { ...report, status: "running", at: NOW }).state ?? pending;
const failure = { ...report, status: "failed", at: NOW } as const;
const backingOff = transitionJob(running, failure).state ?? pending;
const failed = transitionJob(running, { ...failure, isPermanent: true }).state ?? pending;

/** The time that many seconds after `NOW`. */
type Time = (seconds: number) => When;

const msOf = (seconds: number): number => NOW + seconds * 1000;
const instantOf = (seconds: number) => Temporal.Instant.fromEpochMilliseconds(msOf(seconds));
const KINDS: readonly Time[] = [
  (seconds) => new Date(msOf(seconds)),
  instantOf,
  (seconds) => instantOf(seconds).toZonedDateTimeISO("Asia/Tokyo"),
  (seconds) => ({ epochMilliseconds: msOf(seconds) }),
];

const CALLS: Readonly<Record<string, (t: Time) => unknown>> = {
  activeRun: (t) => activeRun(pending, { occurrenceAt: t(1) }),
  createJob: (t) => createJob(spec, { jobId: "j", now: t(0), startAt: t(5) }),
  isLastAttempt: (t) => [isLastAttempt(running, t(49)), isLastAttempt(running, t(50))],
  nextRetry: (t) =>
    [49, 50].map((now) => nextRetry(spec, { failures: 1, now: t(now), createdAt: t(0) })),
  parseJobEvent: (t) => parseJobEvent({ type: "timeReached", at: t(1) }),
  parseRetryAfter: (t) => parseRetryAfter("Mon, 01 Mar 2027 00:01:00 GMT", t(1)),
  promoteJob: (t) => promoteJob(backingOff, t(1)),
  transitionJob: (t) => [
    transitionJob(pending, { type: "taskAssigned", taskId: "j-1", nodeId: "n", at: t(1) }),
    transitionJob(pending, { ...report, status: "running", at: t(1) }),
    transitionJob(running, { ...report, status: "stopped", at: t(1) }),
    transitionJob(running, { ...failure, at: t(1) }),
    transitionJob(running, { type: "cancelRequested", message: "no", at: t(1) }),
    transitionJob(running, { type: "deleteRequested", at: t(1) }),
    transitionJob(running, { type: "suspendRequested", at: t(1) }),
    transitionJob(running, { type: "timeReached", at: t(60) }),
    transitionJob(failed, { type: "retryRequested", at: t(1) }),
    transitionJob(running, {
      type: "taskSnoozed",
      taskId: "j-1",
      at: t(1),
      until: t(9),
      waits: [{ kind: "message", name: "paid", until: t(8) }],
    }),
  ],
};

describe("a time", () => {
  it.each(Object.entries(CALLS))("of any kind gives %s the same result", (_, call) => {
    for (const kind of KINDS) expect(call(kind)).toStrictEqual(call(msOf));
  });

  it.each(Object.entries(CALLS))(
    "that is an invalid Date or a text is refused by %s",
    (_, call) => {
      expect(() => call(() => new Date(Number.NaN))).toThrow("must be");
      expect(() => call(() => "2027-03-01" as never)).toThrow("must be");
    },
  );

  it("in a stored state must be a number", () => {
    const state = { ...pending, job: { ...pending.job, updatedAt: new Date(NOW) as never } };
    expect(() => parseJobState(state)).toThrow("/job/updatedAt");
    expect(() => transitionJob(state, failure)).toThrow("job.updatedAt must be epoch milliseconds");
  });
});

describe("an id", () => {
  const jittered = { backoff: { ...backoff, jitter: 1 } };

  it.each([0, 7, 0.25, 2n ** 63n - 1n])("%s is the same as its text", (id) => {
    const retry = (seed: typeof id | string) => nextRetry(jittered, { failures: 1, now: 0, seed });
    expect(retry(id)).toEqual(retry(`${id}`));
    expect(retry(id)).not.toEqual(retry("other"));
    const create = (jobId: typeof id | string) => createJob(spec, { jobId, now: NOW });
    expect(create(id)).toStrictEqual(create(`${id}`));
  });
});

describe("null", () => {
  const empty = {
    backoffLimit: null,
    backoff: null,
    activeDeadlineSeconds: null,
    attemptDeadlineSeconds: null,
    ttlSecondsAfterFinished: null,
    ttlSecondsAfterSucceeded: null,
    ttlSecondsAfterFailed: null,
    failurePolicy: null,
  } satisfies Record<Exclude<keyof JobPolicy, "name">, null>;
  const rule = { action: "Fail", onExitCodes: { in: [64] } } as const;
  const nested = {
    backoff: { kind: "Exponential", delaySeconds: 5, factor: null, maxSeconds: null, jitter: null },
    failurePolicy: { rules: [{ ...rule, onReasons: null }], maxIgnored: null },
  } as const;
  const absent = {
    backoff: { kind: "Exponential", delaySeconds: 5 },
    failurePolicy: { rules: [rule] },
  } as const;

  it.each([
    [empty, {}],
    [{ ...empty, ...nested }, absent],
  ])("in the policy %j counts as absent", (given, meant) => {
    expect(createJob({ ...given, name: "mail" }, context)).toStrictEqual(
      createJob({ ...meant, name: "mail" }, context),
    );
    const options = { failures: 1, now: NOW, exitCode: 1 };
    expect(nextRetry(given, options)).toStrictEqual(nextRetry(meant, options));
  });

  it("stays in a custom field, and is refused in a list", () => {
    const { state } = createJob(
      { ...empty, name: "mail", input: { to: null }, tag: null },
      context,
    );
    const stored = { name: "mail", backoffLimit: 0, input: { to: null }, tag: null };
    expect(state.job.spec).toStrictEqual(stored);
    expectTypeOf(state).toExtend<JobState<JobPolicy & { tag: null }>>();
    const list = { kind: "List", delaysSeconds: [1, null] } as never;
    expect(() => nextRetry({ backoff: list }, { failures: 1, now: 0 })).toThrow("delaysSeconds/1");
  });

  it("in the options counts as absent", () => {
    const ofJob = { namespace: null, startAt: null, taskId: null, nameInUse: null, backoff: null };
    expect(createJob({ name: "mail" }, { ...context, ...ofJob })).toStrictEqual(
      createJob({ name: "mail" }, context),
    );
    const first = { failures: 1, now: NOW };
    const ofRetry = { createdAt: null, seed: null, retryAfterMs: null, isPermanent: null };
    expect(nextRetry({ backoff }, { ...first, ...ofRetry })).toEqual(nextRetry({ backoff }, first));
    expect(() => nextRetry(spec, { ...first, ...ofRetry })).toThrow("createdAt is required");
    expect(activeRun(pending, { occurrenceAt: null })).toStrictEqual(activeRun(pending));
    expect(transitionJob(running, failure, { nextTaskId: null }).state).toStrictEqual(backingOff);
  });
});
