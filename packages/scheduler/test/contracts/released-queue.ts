import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import {
  createScheduler,
  type JobContext,
  type JobDetails,
  type JobHandlers,
} from "../../src/index.ts";
import { at, DROPPED, SYNCED, workOf } from "../fixtures/9348852/handlers.ts";
import { readStore } from "../fixtures/9348852/read.ts";
import { eventually } from "../support/time.ts";
import { type ReleasedStore, recordingOf, releasedStoreContract } from "./released-store.ts";

// An attempt is written as its Job's name and its number.

/** The attempts that waited only for the dead worker. */
const AFTER_LEASES = [
  ["ledger-acme-running 2", "ledger-acme-c 1", "ledger-acme-a 1", "ledger-acme-b 1"],
  ["render-running-1 2", "render-running-2 2", "render-c 1", "render-a 1", "render-b 1"],
  ["sync-acme-running 2", "sync-acme-normal 1", "sync-acme-low 1"],
  ["billing/sync-acme-running 2", "billing/sync-acme-low 1"],
  ["unique-running 2", "debounced-block 2", "debounced-successor 1"],
  ["order-running 2", "after-running 1"],
  ["ping-c 1", "ping-a 1", "ping-b 1"],
].flat();

/** The attempts that start later, by minute. */
const TIMELINE = {
  "11:35": [],
  "11:36": ["call-c 1", "call-a 1", "notify-acme 1"],
  "11:38": [],
  "11:39": ["debounced-second 1"],
  "11:40": ["ledger-globex-backoff 2", "ledger-globex-a 1", "order-snoozed 1", "after-both 1"],
  "11:41": ["call-b 1", "notify-globex 1"],
  "11:44": [],
  "11:45": ["report 1", "sync-umbrella 1", "unique-waiting 1"],
};

const MAIL = ["mail-urgent 1", "mail-c 1", "mail-a 1", "mail-b 1", "mail-low 1"];
/** These wait for a resume or a retry. */
const BLOCKED = [...MAIL, "sync-initech 1", "order-reopened 2", "order-failed 2", "after-failed 1"];

/** Each attempt of a row ends before the next one starts, in whichever worker. */
const SEQUENCES = [
  ["ledger-acme-running 2", "ledger-acme-c 1", "ledger-acme-a 1", "ledger-acme-b 1"],
  ["ledger-globex-backoff 2", "ledger-globex-a 1"],
  ["debounced-block 2", "debounced-successor 1"],
  ["order-running 2", "after-running 1", "after-both 1"],
  ["order-snoozed 1", "after-both 1"],
  ["order-failed 2", "after-failed 1"],
];

/** The most attempts at a time, by the start of their names. */
const CONCURRENCY = { render: 2, mail: 1, "sync-acme": 1, "billing/sync-acme": 1 };

/** A debounced Job has a generated id, so it is named after its input. */
function nameOf({ work, runId, input }: JobContext): string {
  return work === "index" && !runId.startsWith("unique") ? `debounced-${input}` : runId;
}

/** What must hold for the flow control, steps and dependencies of `9348852/write.ts`. */
export function releasedQueueContract(released: ReleasedStore) {
  const recorded = recordingOf(released);
  const recordedJobs = Object.keys(recorded)
    .filter((key) => key.startsWith("job "))
    .map((key): JobDetails => recorded[key]);
  releasedStoreContract(released, readStore);

  async function setUp(time: string, { isClockRunning = false } = {}) {
    const database = await released.create("released");
    let now = at(time);
    const startedAt = Date.now();
    const attempts: string[] = [];
    const running = new Set<string>();
    /** By attempt, those that were running when it started. */
    const overlaps = new Map<string, string[]>();
    const steps: string[] = [];
    const problems: string[] = [];
    async function handler(context: JobContext) {
      const attempt = `${nameOf(context)} ${context.attempt}`;
      attempts.push(attempt);
      overlaps.set(attempt, [...running]);
      running.add(attempt);
      // An attempt that ended at once could not overlap with another.
      await sleep(20);
      running.delete(attempt);
      if (context.work !== "order") return context.input;
      const step = (name: string) => context.step(name, () => steps.push(`${attempt} ${name}`));
      const charge = await step("charge");
      await step("ship");
      return charge;
    }
    const connect = (work: JobHandlers = { ...workOf(handler), ping: { handler } }) => {
      const scheduler = createScheduler({
        store: database.store(() => now + (isClockRunning ? Date.now() - startedAt : 0)),
        work,
        authorize: () => "read",
        onEvent: ({ type, message }) => /problem|failed/.test(type) && problems.push(message),
      });
      onTestFinished(() => scheduler.stop());
      return scheduler;
    };
    const setTime = (time: string) => {
      now = at(time);
    };
    return { connect, setTime, attempts, overlaps, steps, problems };
  }

  /** A scheduler whose `runAt` returns the attempts that started at that time, sorted. */
  async function stepwise() {
    const { connect, setTime, attempts, problems } = await setUp("11:30");
    const scheduler = connect();
    async function runAt(time: string) {
      setTime(time);
      await scheduler.runDue();
      expect(problems).toEqual([]);
      return attempts.splice(0).sort();
    }
    return { scheduler, runAt };
  }

  it("starts each Job when its lease, reservation, rate limit, delay or pause ends", async () => {
    const { runAt } = await stepwise();
    // Leases and reservations last 30 seconds, but on SQLite they end with their process.
    if (released.kind === "postgres") expect(await runAt("11:30:29")).toEqual([]);
    expect(await runAt("11:31")).toEqual(AFTER_LEASES.toSorted());
    for (const [time, attempts] of Object.entries(TIMELINE)) {
      expect(await runAt(time), time).toEqual(attempts.toSorted());
    }
    expect(await runAt("11:59")).toEqual([]);
  });

  it("two workers finish every Job once, within its limits and order, from its steps", async () => {
    // After a slow claim, the cursor is only rewound once some time has passed.
    const running = await setUp("11:50", { isClockRunning: true });
    const { connect, attempts, overlaps, steps, problems } = running;
    const scheduler = connect();
    await scheduler.start();
    await connect().start();
    await scheduler.resumeWork("mail");
    await scheduler.resumeWork("sync", { group: "initech" });
    await scheduler.resumeWork("order", { group: "initech" });
    await scheduler.retry("order-failed");
    const unfinished = async () =>
      (await scheduler.jobs()).items.filter(({ endedAt }) => !endedAt).map(({ id }) => id);
    await eventually(unfinished).toEqual([]);

    expect(attempts.toSorted()).toEqual(
      [AFTER_LEASES, ...Object.values(TIMELINE), BLOCKED].flat().sort(),
    );
    for (const sequence of SEQUENCES) {
      const inSequence = (attempt: string) => sequence.includes(attempt);
      expect(attempts.filter(inSequence)).toEqual(sequence);
      expect(sequence.flatMap((one) => overlaps.get(one) ?? []).filter(inSequence)).toEqual([]);
    }
    for (const [prefix, limit] of Object.entries(CONCURRENCY)) {
      const isLimited = (attempt: string) => attempt.startsWith(prefix);
      for (const attempt of attempts.filter(isLimited)) {
        expect(overlaps.get(attempt)?.filter(isLimited).length, attempt).toBeLessThan(limit);
      }
    }
    const resumed = ["order-failed 2", "order-reopened 2", "order-running 2", "order-snoozed 1"];
    expect(steps.toSorted()).toEqual(resumed.map((attempt) => `${attempt} ship`));
    for (const { namespace, id, work, status, input, result } of recordedJobs) {
      const job = await scheduler.waitFor(id, { namespace });
      const returned =
        work === "order" ? recorded[`job ${namespace}/${id}`].steps[0].result : input;
      expect([job.status, job.result], id).toEqual(
        status === "succeeded" || status === "cancelled"
          ? [status, result]
          : ["succeeded", returned],
      );
    }
    expect(problems).toEqual([]);
  });

  it("queues new Jobs behind the stored ones of their group and priority", async () => {
    const { connect, attempts } = await setUp("11:31");
    const scheduler = connect();
    await scheduler.enqueue({ work: "ledger", id: "ledger-acme-0", group: "acme", priority: 99 });
    await scheduler.enqueue({ work: "mail", id: "mail-0" });
    await scheduler.resumeWork("mail");
    await scheduler.runDue();
    const startedOf = (prefix: string) => attempts.filter((name) => name.startsWith(prefix));
    expect(startedOf("mail")).toEqual(MAIL.toSpliced(4, 0, "mail-0 1"));
    expect(startedOf("sync-acme").filter((name) => name.endsWith(" 1"))).toEqual([
      "sync-acme-normal 1",
      "sync-acme-low 1",
    ]);
    expect(startedOf("ledger-acme").slice(3)).toEqual(["ledger-acme-b 1", "ledger-acme-0 1"]);
  });

  it("holds the unique keys of unfinished Jobs only", async () => {
    const { scheduler } = await stepwise();
    const enqueue = (unique: string) => scheduler.enqueue({ work: "index", unique });
    expect(await enqueue("waiting")).toMatchObject({ id: "unique-waiting", isNew: false });
    expect(await enqueue("running")).toMatchObject({ id: "unique-running", isNew: false });
    expect(await enqueue("done")).toMatchObject({ isNew: true });
  });

  it("debounces into the stored Jobs, up to maxSeconds after the first request", async () => {
    const { scheduler, runAt } = await stepwise();
    for (const key of ["waiting", "running"]) {
      const debounce = { key, seconds: 840, maxSeconds: 900 };
      const job = await scheduler.enqueue({ work: "index", input: key, debounce });
      expect(job.isNew, key).toBe(false);
    }
    const debouncedAt = async (time: string) =>
      (await runAt(time)).filter((attempt) => attempt.startsWith("debounced"));
    expect(await debouncedAt("11:39")).toEqual(["debounced-block 2"]);
    expect(await debouncedAt("11:40")).toEqual(["debounced-waiting 1"]);
    expect(await debouncedAt("11:44")).toEqual(["debounced-running 1"]);
  });

  it("gives a process without handlers the stored defaults", async () => {
    const producer = (await setUp("11:30")).connect({});
    const { id } = await producer.enqueue({ work: "render" });
    expect(await producer.job(id)).toMatchObject({ priority: 3 });
  });

  it("cancels a reserved Job without an attempt, and the dependents of a Job", async () => {
    const { scheduler, runAt } = await stepwise();
    for (const id of ["ping-a", "order-snoozed"]) expect(await scheduler.cancel(id)).toBe(true);
    expect(await runAt("11:31")).toEqual(AFTER_LEASES.filter((one) => one !== "ping-a 1").sort());
    expect(await scheduler.job("ping-a")).toMatchObject({ status: "cancelled", attempts: 0 });
    expect(await scheduler.job("after-both")).toMatchObject({ status: "cancelled" });
  });

  it("continues keyed and synced schedules, and restores a removed one", async () => {
    const { scheduler, runAt } = await stepwise();
    const synced = await scheduler.sync([...SYNCED, DROPPED], { owner: "shop" });
    expect(synced).toMatchObject({ created: 0, updated: 0, restored: 1, unchanged: 2 });
    await runAt("11:59");
    const ada = recorded["schedule default/digest/ada@example.com"];
    const runs = (await runAt("12:00")).filter((attempt) => attempt.includes("-2026"));
    expect(runs).toEqual([`${ada.id}-202603021200 1`, "poll-202603021200 1"]);
    const again = { name: "digest", key: ada.key, schedule: "0 * * * *" };
    const applied = await scheduler.apply({ ...again, jobTemplate: ada.jobTemplate });
    expect(applied.outcome).toBe("unchanged");
    expect(await scheduler.runs({ schedule: "digest", key: ada.key })).toHaveLength(2);
    expect(await scheduler.runs({ schedule: "dropped" })).toHaveLength(1);
  });

  it("adds new outcomes to the stored roll-ups", async () => {
    const { connect } = await setUp("11:31");
    const worker = connect();
    await worker.runDue();
    await worker.stop();
    const request = new Request("http://localhost/api/queue/activity?range=day");
    const { succeeded, failed } = recorded["activity range=day"].total;
    expect(await (await connect().handler(request)).json()).toMatchObject({
      total: { succeeded: succeeded + AFTER_LEASES.length, failed },
    });
  });
}
