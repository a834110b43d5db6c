import { describe, expect, it } from "vitest";
import {
  assignableAt,
  createJob,
  currentTask,
  type JobEvent,
  type JobState,
  parseJobEvent,
  parseJobState,
  transitionJob,
} from "../src/index.ts";
import { retryDelaySeconds } from "../src/internal.ts";
import { after, ask, at, atlas, failed, running, stopped, taskOf } from "./atlas.ts";

const now = at("09:05");
const retrying = atlas({ backoffLimit: 3, backoff: { kind: "Constant", delaySeconds: 10 } });
const exit = (exitCode: number, more: object): JobEvent => ({
  ...stopped("09:05", exitCode),
  ...more,
});

describe("a report is not lost over a detail (J3)", () => {
  it.each([
    ["that just fits is whole", "ä".repeat(2048), "ä".repeat(2048)],
    ["that is too long is cut", "a".repeat(4097), `${"a".repeat(4093)}...`],
    ["is cut between characters", "😀".repeat(2000), `${"😀".repeat(1023)}...`],
    ["loses what a database cannot store", "a\0b\ud800", "ab\ufffd"],
  ])("a message %s", (_, message, stored) => {
    const event = failed("09:05", { message });
    expect(taskOf(after(atlas(), event), "t1").message).toBe(stored);
    expect(parseJobEvent(event)).toEqual({ ...event, message: stored });
  });

  it.each([
    [-300, 0],
    [0.2, 1],
    [2.007 * 1000, 2007],
    [Infinity, 1e12],
    [Number.NaN, 10_000],
  ])("retryAfterMs %d delays the retry by %d ms", (retryAfterMs, delayMs) => {
    for (const status of ["stopped", "failed"]) {
      expect(assignableAt(after(retrying, exit(1, { status, retryAfterMs })))).toBe(now + delayMs);
    }
  });

  it("the backoff applies if JSON has turned retryAfterMs into null", () => {
    const event = parseJobEvent(JSON.parse(JSON.stringify(exit(1, { retryAfterMs: Number.NaN }))));
    expect(assignableAt(after(retrying, event))).toBe(now + 10_000);
  });

  it.each([0.5, Number.NaN, 2 ** 32, -(2 ** 31) - 1])("exit code %d counts as 1", (code) => {
    const { job } = after(atlas(), exit(code, {}));
    expect(job).toMatchObject({ status: "failed", lastExitCode: 1 });
  });

  it("the time loses its fraction", () => {
    expect(after(atlas(), exit(0, { at: now + 0.9 })).job.completedAt).toBe(now);
  });

  it.each([
    [now + 0.1, now + 1],
    [-Infinity, now],
    [Infinity, Date.parse("9999-12-31T23:59:59.999Z")],
  ])("a snooze until %d ends at %d", (until, end) => {
    const snooze = { type: "taskSnoozed", taskId: "t1", at: now, until } as const;
    const { state } = transitionJob(after(atlas(), running("09:01")), snooze);
    expect(assignableAt(state as JobState)).toBe(end);
  });

  it("a run that no node starts can quote the longest message", () => {
    const spec = { backoffLimit: 1, startWithinSeconds: 600 };
    const report = failed("09:05", { reason: "engineError", message: "a".repeat(4096) });
    const state = after(atlas(spec), report, ask("timeReached", "09:10"));
    expect(currentTask(parseJobState(state)).message).toMatch(/^no node started it .*a\.\.\.$/);
  });
});

describe("the causes in a stopped report (J7)", () => {
  it("isPermanent fails the Job without a retry", () => {
    const { job } = after(retrying, parseJobEvent(exit(2, { isPermanent: true })));
    expect(job).toMatchObject({ status: "failed", reason: "failurePolicy", lastExitCode: 2 });
  });

  it("isWorkerError costs no attempt", () => {
    const { job } = after(atlas(), exit(2, { isWorkerError: true }));
    expect(job).toMatchObject({ status: "pending", attempts: 1, ignoredFailures: 1 });
  });

  it.each([{ isPermanent: true }, { isWorkerError: true }, { retryAfterMs: 5 }])(
    "%j changes neither a success nor a cancellation",
    (cause) => {
      expect(after(retrying, exit(0, cause))).toEqual(after(retrying, exit(0, {})));
      const cancelled = after(retrying, running("09:01"), ask("cancelRequested", "09:02"));
      expect(after(cancelled, exit(1, cause)).job).toEqual(cancelled.job);
    },
  );
});

describe("a delayed start (J1)", () => {
  it.each([
    [now + 60_000, 60_000],
    [now + 0.5, 1],
    [0, 0],
  ])("at %d waits for %d ms", (startAt, delayMs) => {
    const { state } = createJob({ name: "a" }, { jobId: "a", now, startAt });
    expect(assignableAt(parseJobState(state))).toBe(now + delayMs);
  });

  it("is refused unless it is epoch milliseconds", () => {
    const context = { jobId: "a", now, startAt: "2027-03-02" as never };
    expect(() => createJob({ name: "a" }, context)).toThrow("startAt must be epoch milliseconds");
  });

  it("is not read from the custom fields of a spec", () => {
    const fields = { startAt: now + 60_000, notBefore: now + 60_000, delaySeconds: 60 };
    const { state } = createJob({ name: "a", ...fields }, { jobId: "a", now });
    expect(assignableAt(state)).toBe(now);
    expect(state.job).toMatchObject({ namespace: "default", spec: fields });
  });
});

describe("a report with null, as from JSON or a killed process", () => {
  const { state } = createJob({ name: "a" }, { jobId: "a", now });
  const report = { type: "taskReported", taskId: "a-1", at: now };

  it.each(["stopped", "failed"])("is a failure if it says %s", (status) => {
    const event = { ...report, status, exitCode: null, message: null } as never;
    for (const one of [event, parseJobEvent(event)]) {
      const { job } = parseJobState(transitionJob(state, one).state);
      expect(job).toMatchObject({ status: "failed", lastExitCode: 1 });
    }
  });

  it.each(["isPermanent", "isWorkerError"])("is no success with %s and no exit code", (field) => {
    const event = parseJobEvent({ ...report, status: "stopped", [field]: true });
    expect(event).toMatchObject({ exitCode: 1 });
  });
});

describe("retryDelaySeconds (J6)", () => {
  const delayOf = (fields: object): number =>
    retryDelaySeconds(
      { kind: "Exponential", delaySeconds: 1, ...fields },
      { failures: 2, jobId: "a" },
    );

  it.each(["delaySeconds", "factor", "maxSeconds", "jitter"])("names %s if it is NaN", (field) => {
    expect(() => delayOf({ [field]: Number.NaN })).toThrow(`backoff.${field} must be a number`);
  });

  it("returns a delay that can be waited for", () => {
    expect([-1, Infinity].map((delaySeconds) => delayOf({ delaySeconds }))).toEqual([0, 1e9]);
  });
});
