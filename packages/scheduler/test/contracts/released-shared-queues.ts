import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type FailedJob, type JobContext } from "../../src/index.ts";
import { at, OVERRIDES, QUEUES, SCHEDULES, workOf } from "../fixtures/2726143/handlers.ts";
import { readStore } from "../fixtures/2726143/read.ts";
import { eventually } from "../support/time.ts";
import { type ReleasedStore, recordingOf, releasedStoreContract } from "./released-store.ts";

// An attempt is written as its run id and its number.

/** The first attempts of three Jobs, in enqueue order. */
const backlog = (prefix: string) => ["c", "a", "b"].map((suffix) => `${prefix}-${suffix} 1`);
const withPrefix = (prefix: string) => (attempt: string) => attempt.startsWith(prefix);
const idOf = (attempt: string) => attempt.replace(/ \d+$/, "");

/** The attempts that run one at a time and in this order, by the start of their names. */
const SEQUENCES = {
  "books-running": ["books-running-head 2", ...backlog("books-running")],
  "books-backoff": ["books-backoff-head 2", ...backlog("books-backoff")],
  "books-delayed": ["books-delayed-head 1", ...backlog("books-delayed")],
  "books-paused": backlog("books-paused"),
  "books-timed": backlog("books-timed"),
  "books-reserved": backlog("books-reserved"),
  "billing/books-new": backlog("billing/books-new"),
  outbox: ["outbox-urgent 1", ...backlog("outbox")],
};

/** The most attempts at a time, by the start of their names. */
const CONCURRENCY = {
  ...Object.fromEntries(Object.keys(SEQUENCES).map((prefix) => [prefix, 1])),
  media: 2,
  resize: 1,
  "sync-acme": 2,
  "sync-globex": 2,
};

const PINGS = ["ping-abandoned 1", ...backlog("ping"), ...backlog("ping-acme")];

/** The Jobs that the dead worker had reserved. Only PostgreSQL reserves under a limit. */
const RESERVED = {
  sqlite: PINGS.map(idOf),
  postgres: [
    PINGS.map(idOf),
    ["sync-acme-c", "sync-globex-c", "sync-globex-a", "books-reserved-c"],
    ["resize-c", "resize-a"],
  ].flat(),
};

/** The attempts that waited only for the dead worker. */
const AFTER_LEASES = [
  PINGS,
  ["media-thumbnail 2", "media-transcode 2", ...backlog("media")],
  ["resize-head 2", ...backlog("resize")],
  ["sync-acme-head 2", ...backlog("sync-acme"), ...backlog("sync-globex")],
  SEQUENCES["books-running"],
  SEQUENCES["books-reserved"],
].flat();

/** The attempts that start later, by minute. */
const TIMELINE = {
  "11:35": [],
  "11:36": ["api-urgent 1", "api-c 1", "crawl-acme-c 1"],
  "11:39": [],
  "11:40": SEQUENCES["books-backoff"],
  "11:41": ["api-a 1", "crawl-globex 1"],
  "11:42": SEQUENCES["books-delayed"],
  "11:43": ["flaky 61", "invite 1"],
  "11:44": [],
  "11:45": [...SEQUENCES["books-timed"], ...backlog("export")],
  "11:47": ["api-b 1", "crawl-acme-a 1"],
  "11:58": ["crawl-acme-b 1"],
};

/** Why a Job of each kind waited when the writer exited. */
const REASONS = {
  "media-c": "globalLimit",
  "api-urgent": "rateLimit",
  "crawl-acme-c": "rateLimit",
  "outbox-urgent": "paused",
  "books-running-c": "ordered",
  "books-backoff-c": "ordered",
  "books-delayed-c": "ordered",
  "books-paused-c": "paused",
  "books-timed-c": "paused",
};

/** The Jobs whose `onFailed` is still to be called, sorted. */
const UNREPORTED = ["backoff", "interrupted", "late", "lost", "pending"].map(
  (name) => `charge-${name}`,
);

const OCCURRENCES = [
  [at("12:00:20"), "Library.scan_all"],
  [at("12:05"), "either-day"],
  [at("12:10"), "stepped"],
  [at("12:15:30"), "first-monday"],
  [at("12:40"), "stepped"],
] as const;

/** What must hold for the queues, hooks, dialects and reservations of `2726143/write.ts`. */
export function releasedSharedQueuesContract(released: ReleasedStore) {
  const recorded = recordingOf(released);
  releasedStoreContract(released, readStore);

  /** Each attempt lasts until `hold` resolves. */
  async function setUp(now: () => number, hold?: () => Promise<unknown>) {
    const database = await released.create("released");
    const attempts: string[] = [];
    const running = new Set<string>();
    const peaks: Record<string, number> = {};
    const hooks: FailedJob[] = [];
    const problems: string[] = [];
    async function handler({ work, runId, attempt, input, step }: JobContext) {
      attempts.push(`${work === "report" ? input : runId} ${attempt}`);
      running.add(runId);
      for (const prefix of Object.keys(CONCURRENCY)) {
        const { length } = [...running].filter(withPrefix(prefix));
        peaks[prefix] = Math.max(peaks[prefix] ?? 0, length);
      }
      await hold?.();
      running.delete(runId);
      if (work !== "invite") return undefined;
      return [
        await step("invite", () => "test", { key: "žarko" }),
        await step("invite", () => "test", { key: "grace" }),
        await step("remind", () => "test", { delaySeconds: 1080 }),
      ];
    }
    function connect() {
      const scheduler = createScheduler({
        store: database.store(now),
        queues: QUEUES,
        work: workOf(handler, (job) => hooks.push(job)),
        onEvent: ({ type, message }) => /problem/.test(type) && problems.push(message),
      });
      onTestFinished(() => scheduler.stop());
      return scheduler;
    }
    return { connect, attempts, peaks, hooks, problems };
  }

  /** A scheduler whose `runAt` returns the attempts that started at that time, sorted. */
  async function stepwise({ concurrency = 10 } = {}) {
    let now = at("11:30");
    const { connect, attempts, hooks, problems } = await setUp(() => now);
    const scheduler = connect();
    async function runAt(time: string | number) {
      now = typeof time === "string" ? at(time) : time;
      const before = attempts.length;
      await scheduler.runDue({ concurrency });
      expect(problems).toEqual([]);
      return attempts.slice(before).sort();
    }
    return { scheduler, runAt, attempts, hooks };
  }

  it("contains shared queues, overrides, blocked groups, hooks and dialects", () => {
    for (const name of [...Object.keys(QUEUES), "resize"]) {
      expect(recorded[`queue ${name}`].handlers, name).toHaveLength(2);
    }
    for (const [name, expected] of Object.entries({ ...QUEUES, ...OVERRIDES })) {
      const { limits, override } = recorded[`queue ${name}`];
      expect([limits, override], name).toEqual([expected, name in OVERRIDES]);
    }
    for (const [id, reason] of Object.entries(REASONS)) {
      expect(recorded[`wait default/${id}`].reason, id).toBe(reason);
    }
    const hooks = recorded["queue charge.onFailed"].counts;
    expect(hooks).toMatchObject({ ready: 1, backoff: 1, running: 1 });
    expect(recorded.counts["charge.onFailed"].succeeded).toBe(1);
    for (const { name, dialect } of SCHEDULES) {
      expect(recorded[`schedule default/${name}`].spec).toMatchObject({ dialect });
    }
    expect(recorded["state default/flaky"].job.archived.count).toBeGreaterThan(0);
  });

  // No public call lists reservations. Until a store opens it, the schema is the release's own.
  it("contains reservations that have not expired", async () => {
    const database = await released.create("released");
    const jobs = released.kind === "sqlite" ? "mesh_jobs" : "mesh.jobs";
    const reserved = `select id from ${jobs} where reserved_until > ${at("11:30")}`;
    const ids = (await database.query(reserved)).map(({ id }) => id);
    expect(ids.sort()).toEqual(RESERVED[released.kind].toSorted());
    const abandoned = await database.query(`${reserved} and was_abandoned`);
    expect(abandoned).toEqual([{ id: "ping-abandoned" }]);
  });

  it("starts each Job when its reservation ends, or its queue or group has room", async () => {
    // With one slot, Jobs start in the order of their claims.
    const { scheduler, runAt, attempts } = await stepwise({ concurrency: 1 });
    // Leases and reservations last 30 seconds, but on SQLite they end with their process.
    const [early, late] = released.kind === "sqlite" ? [AFTER_LEASES, []] : [[], AFTER_LEASES];
    expect(await runAt("11:30:29")).toEqual([...SEQUENCES["billing/books-new"], ...early].sort());
    expect(await runAt("11:31")).toEqual(late.toSorted());
    for (const [time, expected] of Object.entries(TIMELINE)) {
      expect(await runAt(time), time).toEqual(expected.toSorted());
    }
    await scheduler.resumeWork("credit", { group: "paused" });
    expect(await runAt("11:59")).toEqual(SEQUENCES["books-paused"].toSorted());
    await scheduler.resumeWork("mail");
    expect(await runAt("11:59")).toEqual(SEQUENCES.outbox.toSorted());

    for (const [prefix, sequence] of Object.entries(SEQUENCES)) {
      expect(attempts.filter(withPrefix(prefix))).toEqual(sequence);
    }
    for (const sequence of ["ping", "ping-acme", "resize", "sync-globex"].map(backlog)) {
      expect(attempts.filter((attempt) => sequence.includes(attempt))).toEqual(sequence);
    }
    for (const id of RESERVED[released.kind]) {
      expect(await scheduler.job(id), id).toMatchObject({ status: "succeeded", attempts: 1 });
    }
  });

  it("two workers fill each limit and no more, and run every Job and hook once", async () => {
    const { promise: gate, resolve: openGate } = Promise.withResolvers<void>();
    const offsetMs = at("11:50") - Date.now();
    const { connect, attempts, peaks, hooks, problems } = await setUp(
      () => Date.now() + offsetMs,
      () => gate,
    );
    const [scheduler, other] = [connect(), connect()];
    onTestFinished(() => openGate());
    await scheduler.resumeWork("outbox");
    await scheduler.resumeWork("books", { group: "paused" });
    await Promise.all([scheduler, other].map((worker) => worker.start({ concurrency: 50 })));
    const belowLimit = () =>
      Object.entries(CONCURRENCY).filter(([prefix, limit]) => (peaks[prefix] ?? 0) < limit);
    await eventually(belowLimit).toEqual([]);
    openGate();
    const rateLimited = ["api-b", "crawl-acme-a", "crawl-acme-b"];
    const unfinished = async () =>
      (await scheduler.jobs({ limit: 1000 })).items
        .filter(({ id, endedAt }) => !endedAt && !rateLimited.includes(id))
        .map(({ id }) => id);
    await eventually(unfinished).toEqual([]);

    expect(peaks).toEqual(CONCURRENCY);
    const all = new Set([AFTER_LEASES, Object.values(TIMELINE), Object.values(SEQUENCES)].flat(2));
    const expected = [...all].filter((attempt) => !rateLimited.includes(idOf(attempt)));
    expect(attempts.toSorted()).toEqual(expected.sort());
    // Across workers, only ordered groups promise an order.
    const { outbox: _, ...ordered } = SEQUENCES;
    for (const [prefix, sequence] of Object.entries(ordered)) {
      expect(attempts.filter(withPrefix(prefix))).toEqual(sequence);
    }
    expect(hooks.map(({ id }) => id).sort()).toEqual(UNREPORTED);
    expect(problems).toEqual([]);
  });

  it("calls each pending hook once, with the stored failure and input", async () => {
    const { runAt, hooks } = await stepwise();
    for (const time of ["11:31", "11:40", "11:59"]) await runAt(time);
    const error = expect.objectContaining({ name: "RangeError", message: "declined ✗" });
    const declined = { work: "charge", reason: "backoffLimit", attempts: 1, error };
    const input = { dueAt: new Date(at("09:00")) };
    expect(hooks.toSorted((a, b) => a.id.localeCompare(b.id))).toMatchObject([
      { ...declined, id: "charge-backoff" },
      { ...declined, id: "charge-interrupted" },
      { id: "charge-late", reason: "deadlineExceeded", attempts: 0 },
      { id: "charge-lost", reason: "backoffLimit", attempts: 1 },
      { ...declined, id: "charge-pending", namespace: "billing", input },
    ]);
  });

  it("frees a group whose first Job is cancelled, and queues a new Job last", async () => {
    const { scheduler, runAt, attempts } = await stepwise();
    const heads = { backoff: "head", delayed: "head", reserved: "c" };
    for (const [group, head] of Object.entries(heads)) {
      await scheduler.enqueue({ work: "credit", id: `books-${group}-0`, group, priority: 9 });
      expect(await scheduler.cancel(`books-${group}-${head}`)).toBe(true);
    }
    await runAt("11:31");
    for (const prefix of ["books-backoff", "books-delayed", "books-reserved"] as const) {
      const expected = [...SEQUENCES[prefix].slice(1), `${prefix}-0 1`];
      expect(attempts.filter(withPrefix(prefix))).toEqual(expected);
    }
  });

  it("returns to the declared limits when an override is reset", async () => {
    const { scheduler, runAt } = await stepwise();
    for (const queue of Object.keys(OVERRIDES)) await scheduler.setLimits(queue, null);
    const crawls = [...backlog("crawl-acme"), "crawl-globex 1"];
    expect((await runAt("11:31")).filter(withPrefix("crawl"))).toEqual(crawls.sort());
    expect((await runAt("11:45")).filter(withPrefix("export"))).toEqual(["export-c 1"]);
  });

  it("runs each schedule at the occurrences of its dialect, and not before", async () => {
    const { scheduler, runAt } = await stepwise();
    const runsAt = async (time: number) =>
      (await runAt(time)).map(idOf).filter((id) => SCHEDULES.some(({ name }) => name === id));
    for (const [time, name] of OCCURRENCES) {
      expect([await runsAt(time - 1), await runsAt(time)]).toEqual([[], [name]]);
    }
    for (const schedule of SCHEDULES.filter(({ name }) => name !== "skipped-hour")) {
      // The default `dst` of `quartz` has changed: see docs/upgrade.md.
      const outcome = schedule.name === "first-monday" ? "updated" : "unchanged";
      expect((await scheduler.apply(schedule)).outcome, schedule.name).toBe(outcome);
      await scheduler.suspend(schedule.name);
    }
    const clockChangeAt = Date.parse("2026-03-29T01:00Z");
    expect(await runsAt(clockChangeAt - 1)).toEqual([]);
    expect(await runsAt(clockChangeAt)).toEqual(["skipped-hour"]);
  });

  it("keeps keyed and delayed steps, and the TTL of each outcome", async () => {
    const { scheduler, runAt } = await stepwise();
    const kept = { "12:24": ["ttl-failed", "ttl-succeeded"], "12:30": ["ttl-failed"], "13:30": [] };
    for (const [time, expected] of Object.entries(kept)) {
      await runAt(time);
      const ids = (await scheduler.jobs({ work: "ping" })).items.map(({ id }) => id);
      expect(ids.filter(withPrefix("ttl")).sort(), time).toEqual(expected);
    }
    expect((await scheduler.job("invite"))?.result).toEqual(["release žarko", "test", "test"]);
  });
}
