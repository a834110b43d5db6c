import { describe, expect, it } from "vitest";
import { createScheduler, type Scheduler, type SchedulerOptions } from "../../src/index.ts";
import { postgresStore } from "../../src/postgres.ts";
import { createTestScheduler, memoryStore } from "../../src/testing.ts";

const store = memoryStore(Date.now);
const work = { report: () => undefined };
const nightly = { name: "nightly", schedule: "0 2 * * *", jobTemplate: { work: "report" } };

const fresh = () => createTestScheduler({ now: "2026-10-13T00:00Z", work });
const big = "ж".repeat(140_000);
const cyclic: Record<string, unknown> = {};
cyclic.self = cyclic;

describe("invalid input is refused at once, with the fix", () => {
  it.each<[options: object, message: RegExp]>([
    [{ work }, /store is missing/],
    [{ store: {}, work }, /\/store: must be what postgresStore\(pool\) or sqliteStore\(file\)/],
    [{ store, work: { report: "send" } }, /\/work\/report: must be a function, found "send"/],
    [{ store, work, keepDays: { jobs: -1 } }, /\/keepDays\/jobs: must be .* found -1/],
    [{ store, work, leaseSeconds: 0 }, /\/leaseSeconds: must be a number from 0.1/],
    [{ store, work, graceSeconds: "20" }, /\/graceSeconds: must be a number, found "20"/],
    [{ store, work, onEvents: () => 0 }, /"onEvents" is not a known field\s+help: write onEvent/],
    [{ store, work, authorize: true }, /\/authorize: must be a function/],
  ])("options %#: %j", (options, message) => {
    expect(() => createScheduler(options as SchedulerOptions)).toThrow(message);
  });

  it.each<[call: (test: Scheduler) => Promise<unknown>, message: RegExp]>([
    [(s) => s.start({ concurrency: "8" as never }), /\/concurrency: must be a whole .* found "8"/],
    [
      (s) => s.start({ concurency: 8 } as never),
      /"concurency" is not .*\s+help: write concurrency/,
    ],
    [(s) => s.start(8 as never), /must be a map, found 8/],
    [(s) => s.runs({ shedule: "a" } as never), /"shedule"/],
    [(s) => s.enqueue({ work: "report" }, { tx: {} } as never), /"tx"/],
    [(s) => s.why("nightly", { at: "2026-12-17T01:00" }), /with its offset/],
  ])("a call %#: %s", async (call, message) => {
    await expect(call(createScheduler({ store }))).rejects.toThrow(message);
  });

  it.each<[pool: unknown, message: RegExp]>([
    ["postgres://localhost", /new pg.Pool\({ connectionString }\)/],
    [undefined, /new pg.Pool/],
  ])("a pool %#: %s", (pool, message) => {
    expect(() => postgresStore(pool as never)).toThrow(message);
  });

  it("a pool is refused as a transaction, because its writes would survive a rollback", async () => {
    const pool = { query: async () => ({ rows: [] }), waitingCount: 0, connect() {}, on() {} };
    const scheduler = createScheduler({ store: postgresStore(pool as never) });
    const enqueued = scheduler.enqueue({ work: "report" }, { transaction: pool });
    await expect(enqueued).rejects.toThrow(/must be the client on which you began, found a pool/);
  });

  it.each<[job: unknown, message: RegExp]>([
    [undefined, /must be a map, found undefined/],
    [{ input: 1 }, /work is missing/],
    [{ work: "report", retries: 3 }, /"retries".*help: write backoffLimit/s],
    [{ work: "report", data: {} }, /"data".*help: /s],
    [{ work: "report", backoffLimit: -1 }, /\/backoffLimit: must be .* found -1/],
    // One such name would fail the statement that it shares with the Jobs of others.
    [{ work: "report", id: "a\0b" }, /\/id: must be a string .* without control characters/],
    [{ work: "report", id: "a\ud800" }, /\/id: must be a string/],
    [{ work: "report", id: "nightly-202610130200" }, /could belong to a schedule's run/],
    [{ work: "report", startAt: new Date("soon") }, /startAt must be a Date/],
    [{ work: "report", id: "big", input: big }, /input of big has 274 KiB, at most 256 are/],
    [{ work: "report", input: cyclic }, /contains itself/],
    [{ work: "report", input: { sum: Number.NaN } }, /\/input\/sum: is not JSON/],
    [{ work: "report", input: new Map() }, /\/input: is not JSON/],
  ])("a Job %#", async (job, message) => {
    const test = fresh();
    await expect(test.enqueue(job as never)).rejects.toThrow(message);
    await test.runUntil("2026-10-14T00:00Z");
    expect(test.events).toEqual([]);
  });

  it.each<[schedule: unknown, message: RegExp]>([
    [null, /must be a map, found null/],
    [{ ...nightly, schedule: undefined, cron: "0 2 * * *" }, /"cron" is not .*\s+help: write sch/],
    [{ ...nightly, schedule: "61 * * * *" }, /minute value 61 is out of range/],
    [{ ...nightly, name: undefined }, /name is missing/],
    [{ ...nightly, timezone: "Mars/Base" }, /"Mars\/Base" is not a known time zone/],
    [{ ...nightly, jobTemplate: undefined }, /jobTemplate is missing/],
    [{ ...nightly, jobTemplate: {} }, /\/jobTemplate\/work: work is missing/],
    [{ ...nightly, jobTemplate: { work: "report", id: "a" } }, /\/jobTemplate\/id: "id" is not/],
    [{ ...nightly, jobTemplate: { work: "report", backoffLimit: 0.5 } }, /\/backoffLimit: must/],
    [{ ...nightly, jobTemplate: { work: "report", input: big } }, /274 KiB/],
  ])("a schedule %#", async (schedule, message) => {
    const test = fresh();
    await expect(test.apply(schedule as never)).rejects.toThrow(message);
    expect(await test.schedules()).toEqual([]);
  });

  it("an invalid namespace, limit or cursor", async () => {
    const test = fresh();
    const wrong = { namespace: "a/b" };
    await expect(test.enqueue({ work: "report" }, wrong)).rejects.toMatchObject({
      code: "invalidArgument",
    });
    await expect(test.apply(nightly, wrong)).rejects.toThrow(/namespace must be .* found "a\/b"/);
    await expect(test.runs({ limit: -1 })).rejects.toThrow(/limit must be .* found -1/);
    await expect(test.schedules({ after: "a" })).rejects.toThrow(/after must be namespace\/name/);
  });

  it("two Jobs never share a runId, whatever their ids look like", async () => {
    const ids: string[] = [];
    const seen = { report: ({ runId }: { runId: string }) => ids.push(runId) };
    const test = createTestScheduler({ now: "2026-10-13T00:00Z", work: seen });
    await test.enqueue({ work: "report", id: "shop/1" });
    await test.enqueue({ work: "report", id: "1" }, { namespace: "shop" });
    await test.runUntil("2026-10-13T00:00Z");
    expect(ids.sort()).toEqual(["default/shop/1", "shop/1"]);
  });
});
