import { describe, expect, it } from "vitest";
import { createTestScheduler } from "../src/testing.ts";

const nightly = {
  name: "nightly",
  schedule: "30 2 * * *",
  timezone: "Europe/Belgrade",
  jobTemplate: { work: "report", backoffLimit: 1 },
} as const;

describe("the test scheduler", () => {
  it("a repeated 02:30 runs once by default, and twice with dst: Literal (C8, C9)", async () => {
    const starts: string[] = [];
    const work = {
      report: ({ scheduledAt }: { scheduledAt?: Date | undefined }) =>
        starts.push(scheduledAt?.toISOString() ?? ""),
    };
    const test = createTestScheduler({ now: "2026-10-24T12:00Z", work });
    await test.apply(nightly);
    await test.apply({ ...nightly, name: "twice", dst: "Literal" });
    await test.runUntil("2026-10-26T00:00Z");
    expect(starts).toEqual([
      "2026-10-25T00:30:00.000Z",
      "2026-10-25T00:30:00.000Z",
      "2026-10-25T01:30:00.000Z",
    ]);
    expect(test.now).toEqual(new Date("2026-10-26T00:00Z"));
  });

  it("retries wait for their backoff, in virtual time", async () => {
    const times: string[] = [];
    const test = createTestScheduler({
      now: "2026-10-13T00:00Z",
      work: {
        report: () => {
          times.push(test.now.toISOString());
          throw new Error("no");
        },
      },
    });
    await test.apply({
      ...nightly,
      jobTemplate: { ...nightly.jobTemplate, backoff: { kind: "Constant", delaySeconds: 90 } },
    });
    await test.runUntil("2026-10-13T12:00Z");
    expect(times).toEqual(["2026-10-13T00:30:00.000Z", "2026-10-13T00:31:30.000Z"]);
    expect(test.events.map(({ type }) => type)).toEqual([
      "run.created",
      "job.retried",
      "job.failed",
    ]);
    expect(await test.why("nightly", { at: "2026-10-13T00:30Z" })).toMatch(
      /^.*nightly-202610130030.*; it failed after 2 attempts, because .*: Error: no$/,
    );
  });

  it("the run that replaces missed occurrences gets their count (D8)", async () => {
    const missed: unknown[] = [];
    const test = createTestScheduler({
      now: "2026-10-13T00:00Z",
      work: { report: (context: { missed?: unknown }) => missed.push(context.missed) },
    });
    await test.apply({ ...nightly, schedule: "* * * * *", missed: "Latest" });
    await test.suspend("nightly");
    await test.runUntil("2026-10-13T01:00Z");
    await test.resume("nightly", { catchUp: true });
    await test.runUntil("2026-10-13T01:00Z");
    expect(missed).toEqual([{ since: new Date("2026-10-13T00:01Z"), count: 59 }]);
  });

  it("retention deletes every kind of record (S2a)", async () => {
    const test = createTestScheduler({
      now: "2026-10-01T00:00Z",
      work: { report: () => undefined },
      keepDays: { jobs: 1, ledger: 3, evidence: 2 },
    });
    await test.apply({ ...nightly, schedule: "0 * * * *" });
    await test.runUntil("2026-10-11T00:30Z");
    const runs = await test.runs({ limit: 1000 });
    expect(runs).toHaveLength(73);
    expect(runs.filter(({ startedAt }) => startedAt !== undefined)).toHaveLength(24);
    // The ledger keeps the status of a deleted Job.
    expect(new Set(runs.map(({ status }) => status))).toEqual(new Set(["succeeded"]));
    const old = await test.why("nightly", { at: "2026-10-08T12:00Z" });
    expect(old).toBe("2026-10-08T12:00Z: created nightly-202610081200; it succeeded");
    await test.remove("nightly");
    await test.runUntil("2026-10-15T00:00Z");
    expect(await test.runs()).toEqual([]);
  });

  it("an error can end the retries with its exit code", async () => {
    const test = createTestScheduler({
      now: "2026-10-13T00:00Z",
      work: {
        mail: ({ input }: { input: number }) => {
          throw Object.assign(new Error("no"), { exitCode: input });
        },
      },
    });
    const rules = [{ action: "Fail", onExitCodes: { in: [64] } }] as const;
    const job = { work: "mail", backoffLimit: 2, failurePolicy: { rules } } as const;
    await test.enqueue({ ...job, id: "final", input: 64 });
    await test.enqueue({ ...job, id: "other", input: 65 });
    await test.runUntil("2026-10-13T00:00Z");
    expect(await test.job("final")).toMatchObject({ status: "failed", attempts: 1 });
    expect(await test.job("other")).toMatchObject({ status: "failed", attempts: 3 });
  });

  it("an occurrence that a resume skips emits an event, and is explained", async () => {
    const test = createTestScheduler({
      now: "2026-10-13T00:00Z",
      work: { report: () => undefined },
    });
    const daily = { ...nightly, schedule: "0 2 * * *", timezone: "UTC" };
    await test.apply(daily);
    await test.suspend("nightly");
    await test.runUntil("2026-10-13T08:00Z");
    await test.apply({ ...daily, schedule: "0 3 * * *", suspended: false });
    expect(test.events.map(({ type }) => type)).toEqual(["run.expired"]);
    const why = await test.why("nightly", { at: "2026-10-13T02:00Z" });
    expect(why).toMatch(/^2026-10-13T02:00Z: nothing, because it came due while .* suspended/);
  });

  it("a deadline begins when the Job may start", async () => {
    const test = createTestScheduler({
      now: "2026-10-13T00:00Z",
      work: { report: () => undefined },
    });
    const startAt = "2026-10-13T01:00Z";
    await test.enqueue({ work: "report", startAt, activeDeadlineSeconds: 5 });
    await test.runUntil("2026-10-13T02:00Z");
    expect(test.events.map(({ type }) => type)).toEqual(["job.succeeded"]);
  });

  it("an occurrence is explained by any instant of its minute, also after a rerun", async () => {
    const test = createTestScheduler({
      now: "2026-10-13T00:00Z",
      work: { report: () => undefined },
    });
    await test.apply({ ...nightly, schedule: "0 1 * * *", timezone: "UTC" });
    await test.runUntil("2026-10-13T02:00Z");
    const [run] = await test.runs();
    await test.rerun(run?.jobId as string);
    await test.runUntil("2026-10-13T02:00Z");
    const why = await test.why("nightly", { at: "2026-10-13T01:00:30Z" });
    expect(why).toMatch(/created nightly-202610130100, on time; it succeeded/);
  });

  it("runUntil refuses an instant in the past", async () => {
    const test = createTestScheduler({ now: "2026-10-13T00:00Z", work: {} });
    await expect(test.runUntil("2026-10-12T00:00Z")).rejects.toThrow("only goes forward");
  });

  it("a run that supersedes one in backoff starts at once (D7)", async () => {
    const starts: string[] = [];
    const test = createTestScheduler({
      now: "2026-10-13T00:00Z",
      work: {
        report: () => {
          starts.push(test.now.toISOString());
          throw new Error("no");
        },
      },
    });
    const backoff = { kind: "Constant", delaySeconds: 3600 } as const;
    await test.apply({
      name: "latest",
      schedule: "*/5 * * * *",
      concurrencyPolicy: "Supersede",
      jobTemplate: { work: "report", backoffLimit: 1, backoff },
    });
    await test.runUntil("2026-10-13T00:11Z");
    expect(starts).toEqual(["2026-10-13T00:05:00.000Z", "2026-10-13T00:10:00.000Z"]);
  });

  it("a schedule keeps finished runs up to the history limit of each outcome (D1)", async () => {
    const test = createTestScheduler({
      now: "2026-10-13T00:00Z",
      work: {
        report: ({ scheduledAt }) => {
          if (Number(scheduledAt?.getMinutes()) % 2 === 1) throw new Error("no");
        },
      },
    });
    await test.apply({
      name: "kept",
      schedule: "* * * * *",
      jobTemplate: { work: "report" },
      successfulJobsHistoryLimit: 2,
      failedJobsHistoryLimit: 1,
    });
    await test.runUntil("2026-10-13T00:10Z");
    const runs = await test.runs({ schedule: "kept" });
    const there = await Promise.all(runs.map(({ jobId = "" }) => test.job(jobId)));
    expect(there.flatMap((job) => job?.id ?? [])).toEqual([
      "kept-202610130010",
      "kept-202610130009",
      "kept-202610130008",
    ]);
    // The ledger still has the outcomes of the others.
    expect(runs.map(({ status }) => status)).toHaveLength(10);
    expect(runs.at(-1)?.status).toBe("failed");
  });
});
