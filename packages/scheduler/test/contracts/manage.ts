import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobContext, type JobsQuery } from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { claimJobs, reserveJobs } from "../support/claims.ts";
import type { Replacements } from "../support/intercept.ts";
import { intercept } from "../support/intercept.ts";
import { gate } from "../support/started.ts";
import { waitUntil } from "../support/time.ts";
import type { StoreUnderTest } from "./jobs.ts";

type Make = () => Promise<StoreUnderTest>;

const NONE = { pending: 0, running: 0, succeeded: 0, failed: 0, cancelled: 0 };
const ONCE = { work: "flaky", backoffLimit: 0 } as const;

/** What `jobs`, `counts`, `retry`, `retryMany` and `cancelMany` do on every store. */
export function manageContract(name: string, make: Make): void {
  describe(`jobs on ${name}`, () => listing(make));
  describe(`counts on ${name}`, () => counting(make));
  describe(`retry on ${name}`, () => retrying(make));
  describe(`retry of a run on ${name}`, () => retryingRuns(make));
  describe(`retryMany on ${name}`, () => retryingMany(make));
  describe(`cancelMany on ${name}`, () => cancellingMany(make));
}

async function open(make: Make) {
  const under = await make();
  onTestFinished(() => under.end());
  const calls: JobContext[] = [];
  const flaky = { run: (_: JobContext): unknown => Promise.reject(new Error("Mailbox is FULL")) };
  const work = {
    ok: () => {},
    flaky: (context: JobContext) => calls.push(context) && flaky.run(context),
  };
  /** Another scheduler on the same data, with some methods of the store replaced. */
  const connect = (methods: Replacements = {}) => {
    const other = createScheduler({
      store: intercept(under.store, methods),
      work,
      onEvent() {},
      graceSeconds: 0.1,
    });
    onTestFinished(() => other.stop({ drainSeconds: 0 }));
    return other;
  };
  const scheduler = connect();
  const ids = async (query: JobsQuery) =>
    (await scheduler.jobs(query)).items.map(({ id }) => id).sort();
  const reaches = (id: string, status: string) =>
    waitUntil(async () => (await scheduler.job(id))?.status === status);
  async function drain() {
    const worker = connect();
    await worker.start({ concurrency: 100 });
    await waitUntil(async () =>
      Object.values(await scheduler.counts()).every(
        ({ pending, running }) => pending + running === 0,
      ),
    );
    await worker.stop();
  }
  /** A scheduler that lets `rival` act before each of its writes. */
  const racing = (rival: () => Promise<unknown>) =>
    connect({ saveJobs: (writes) => rival().then(() => under.store.saveJobs(writes)) });
  return { ...under, scheduler, calls, flaky, connect, racing, ids, reaches, drain };
}

function nextMillisecond(store: InternalStore): Promise<void> {
  const now = store.now();
  return waitUntil(() => store.now() > now);
}

function listing(make: Make): void {
  it("pages through Jobs that share a time and an id, while new ones arrive", async () => {
    const { scheduler, connect, store } = await open(make);
    const at = store.now() - 1000;
    const frozen = connect({ now: () => at });
    const jobs = ["B", "a", "c/d", "é"].map((id) => ({ work: "ok", id }) as const);
    for (const namespace of ["x", "y", "z"]) await frozen.enqueueMany(jobs, { namespace });
    const pages: string[] = [];
    let cursor: string | undefined;
    do {
      const page = await scheduler.jobs({ limit: 4, cursor });
      pages.push(page.items.map(({ id, namespace }) => id + namespace).join(" "));
      cursor = page.cursor;
      await scheduler.enqueue({ work: "ok" });
    } while (cursor);
    expect(pages).toEqual(["éz éy éx c/dz", "c/dy c/dx az ay", "ax Bz By Bx"]);
  });

  it("applies each filter, and searches only ids, groups, inputs and errors", async () => {
    const { scheduler, store, ids, drain } = await open(make);
    await scheduler.enqueue({ ...ONCE, id: "j1", group: "acme", priority: 3 });
    await scheduler.enqueue({ work: "ok", id: "j2", input: { to: 'ÄRGER "50%" a\\b' } });
    await drain();
    await nextMillisecond(store);
    await scheduler.enqueue({ work: "ok", id: "j3", group: "acme" }, { namespace: "shop" });
    const last = Number((await scheduler.jobs()).items[0]?.createdAt);
    const rows: [JobsQuery, string][] = [
      [{ work: "ok" }, "j2 j3"],
      [{ work: "ok", status: "succeeded" }, "j2"],
      [{ status: "failed" }, "j1"],
      [{ namespace: "shop" }, "j3"],
      [{ group: "acme" }, "j1"],
      [{ group: "acme", namespace: "shop" }, "j3"],
      [{ since: last }, "j3"],
      [{ until: last - 1 }, "j1 j2"],
      [{ search: "J3" }, "j3"],
      [{ search: "ACM" }, "j1 j3"],
      [{ search: "group" }, ""],
      [{ search: "is full" }, "j1"],
      [{ search: 'ärger "50%" a\\b' }, "j2"],
      [{ search: '"to":"Ä' }, "j2"],
      [{ search: "%" }, "j2"],
      [{ search: "j_" }, ""],
      [{ search: "backoffLimit" }, ""],
    ];
    for (const [query, found] of rows)
      expect((await ids(query)).join(" "), JSON.stringify(query)).toBe(found);
    expect((await scheduler.jobs({ group: "acme" })).items).toMatchObject([
      { group: "acme", priority: 3 },
    ]);
  });
}

function counting(make: Make): void {
  it("follows each change of status, and deletion", async () => {
    const { scheduler, flaky, drain, reaches, store } = await open(make);
    expect(await scheduler.counts()).toEqual({});
    await scheduler.enqueueMany([ONCE, ONCE, { ...ONCE, id: "a" }, { ...ONCE, id: "b" }]);
    await scheduler.enqueue({ ...ONCE, id: "a" });
    await scheduler.enqueue({ work: "ok" }, { namespace: "shop" });
    await scheduler.cancel("a");
    expect((await scheduler.counts()).flaky).toEqual({ ...NONE, pending: 3, cancelled: 1 });
    await drain();
    expect(await scheduler.counts({ namespace: "shop" })).toEqual({
      ok: { ...NONE, succeeded: 1 },
    });
    const finished = await store.listJobs({ namespace: "shop", limit: 1 });
    await store.saveJobs(finished.map((before) => ({ before })));
    flaky.run = () => gate().opened;
    await scheduler.retry("b");
    await scheduler.start();
    await reaches("b", "running");
    expect(await scheduler.counts()).toEqual({
      flaky: { ...NONE, running: 1, failed: 2, cancelled: 1 },
    });
  });

  it("counts a caller's Job once it is committed", async () => {
    const { scheduler, transact } = await open(make);
    for (const end of ["commit", "rollback"] as const) {
      await transact(
        end,
        async (transaction) => void (await scheduler.enqueue(ONCE, { transaction })),
      );
      expect((await scheduler.counts()).flaky?.pending).toBe(1);
    }
  });
}

function retrying(make: Make): void {
  it("gives a whole budget with the same idempotency key, once for concurrent calls", async () => {
    const { scheduler, calls, drain } = await open(make);
    await scheduler.enqueue({
      work: "flaky",
      id: "a",
      group: "acme",
      backoffLimit: 1,
      backoff: { kind: "None" },
    });
    expect(await scheduler.retry("a")).toBe(false);
    await drain();
    expect((await Promise.all(["a", "a"].map((id) => scheduler.retry(id)))).sort()).toEqual([
      false,
      true,
    ]);
    await drain();
    expect(calls.map(({ attempt }) => attempt)).toEqual([1, 2, 3, 4]);
    expect(new Set(calls.map(({ idempotencyKey }) => idempotencyKey)).size).toBe(1);
    await expect(scheduler.retry("b")).rejects.toMatchObject({ code: "notFound" });
  });

  it("restarts the deadline", async () => {
    const { scheduler, connect, store, flaky, drain } = await open(make);
    const earlier = connect({ now: () => store.now() - 120_000 });
    const { id } = await earlier.enqueue({ ...ONCE, activeDeadlineSeconds: 60 });
    await drain();
    flaky.run = ({ signal }) => sleep(50).then(() => signal.throwIfAborted());
    expect(await scheduler.retry(id)).toBe(true);
    await drain();
    expect((await scheduler.job(id))?.status).toBe("succeeded");
  });

  it("refuses a Job whose unique key is in use, and retryMany skips it", async () => {
    const { scheduler, drain, ids } = await open(make);
    for (const id of ["a", "b"]) {
      await scheduler.enqueue({ ...ONCE, id, unique: "k" });
      await drain();
    }
    for (const dryRun of [true, false])
      expect(await scheduler.retryMany({ dryRun })).toEqual({ count: 1 });
    await expect(scheduler.retry("b")).rejects.toMatchObject({
      code: "conflict",
      message:
        "b cannot be retried: its key is in use by the Job a; wait for that Job or cancel it",
    });
    expect(await scheduler.enqueue({ ...ONCE, unique: "k" })).toMatchObject({ id: "a" });
    expect(await ids({ status: "failed" })).toEqual(["b"]);
  });

  it("skips a Job whose key is taken during the call", async () => {
    const { scheduler, connect, store, drain, ids } = await open(make);
    await scheduler.enqueueMany([{ ...ONCE, id: "a", unique: "k" }, ONCE]);
    await drain();
    const flow = store.flow;
    // The first lookup finds the key free.
    const findByKey: typeof flow.findByKey = (keys) =>
      flow.findByKey(keys).finally(() => scheduler.enqueue({ ...ONCE, unique: "k" }));
    const late = connect({ flow: { findByKey } });
    expect(await late.retryMany({})).toEqual({ count: 1 });
    expect(await ids({ status: "failed" })).toEqual(["a"]);
  });
}

function retryingRuns(make: Make): void {
  async function failedRuns() {
    const opened = await open(make);
    const { scheduler, drain } = opened;
    await scheduler.apply({
      name: "leap",
      schedule: "0 0 29 2 *",
      concurrencyPolicy: "Forbid",
      jobTemplate: ONCE,
    });
    const first = await scheduler.trigger("leap");
    await scheduler.trigger("leap");
    await drain();
    return { ...opened, first };
  }

  it("obeys the overlap policy, and clears the failure in the ledger", async () => {
    const { scheduler, flaky, drain, first } = await failedRuns();
    expect(await scheduler.runs({ only: ["failed"] })).toHaveLength(2);
    const steps: string[] = [];
    flaky.run = () => steps.push("start") && sleep(50).then(() => steps.push("end"));
    expect((await Promise.all([scheduler.retry(first), scheduler.retry(first)])).sort()).toEqual([
      false,
      true,
    ]);
    expect(await scheduler.retryMany({})).toEqual({ count: 1 });
    expect((await scheduler.jobs({ status: "pending" })).items).toHaveLength(2);
    await drain();
    expect(steps).toEqual(["start", "end", "start", "end"]);
    expect(await scheduler.runs({ only: ["failed"] })).toEqual([]);
    expect((await scheduler.runs()).map(({ status }) => status)).toEqual([
      "succeeded",
      "succeeded",
    ]);
  });

  it("records another failure, and refuses once the schedule is removed", async () => {
    const { scheduler, drain, first } = await failedRuns();
    expect(await scheduler.retryMany({})).toEqual({ count: 2 });
    await drain();
    expect(await scheduler.runs({ only: ["failed"] })).toHaveLength(2);
    await scheduler.remove("leap");
    await expect(scheduler.retry(first)).rejects.toThrow("its schedule was removed");
  });
}

function retryingMany(make: Make): void {
  it("selects by failure time, so a repeated call leaves new failures alone", async () => {
    const { scheduler, connect, store, drain, ids } = await open(make);
    const { id } = await connect({ now: () => store.now() - 120_000 }).enqueue(ONCE);
    await drain();
    const span = { since: store.now() - 60_000, until: store.now() };
    expect(await ids({ ...span, status: "failed" })).toEqual([id]);
    await nextMillisecond(store);
    expect(await scheduler.retryMany(span)).toEqual({ count: 1 });
    await drain();
    expect(await scheduler.retryMany(span)).toEqual({ count: 0 });
  });
}

function cancellingMany(make: Make): void {
  it("cancels the matching waiting and running Jobs, once", async () => {
    const { scheduler, flaky, calls, reaches } = await open(make);
    flaky.run = ({ signal }) => new Promise((resolve) => signal.addEventListener("abort", resolve));
    await scheduler.start({ concurrency: 1 });
    await reaches((await scheduler.enqueue(ONCE)).id, "running");
    await scheduler.enqueueMany([...Array(600).fill(ONCE), { work: "ok", id: "other" }]);
    for (const dryRun of [true, false])
      expect(await scheduler.cancelMany({ work: "flaky", dryRun })).toEqual({ count: 601 });
    expect(await scheduler.cancelMany({ work: "flaky" })).toEqual({ count: 0 });
    await reaches("other", "succeeded");
    expect(calls.map(({ signal }) => signal.aborted)).toEqual([true]);
  });

  const request = { works: ["flaky"], worker: "w", limit: 1, leaseMs: 60_000 };

  it("with the status pending, spares a Job that starts during the call", async () => {
    const { scheduler, racing, store } = await open(make);
    await scheduler.enqueueMany([ONCE, ONCE]);
    expect(await racing(() => claimJobs(store, request)).cancelMany({ status: "pending" })).toEqual(
      {
        count: 1,
      },
    );
  });

  it("waits to learn whether a reserved Job has started", async () => {
    const { scheduler, connect, store } = await open(make);
    await scheduler.enqueueMany([ONCE, ONCE]);
    const reserved = await reserveJobs(store, request);
    const started = reserved.map(({ record }) => ({
      ...record,
      status: "running",
      worker: "w",
      claimedAt: store.now(),
    }));
    const waiting = connect({
      loadJobs: (keys) => store.keepJobs(started, 60_000).then(() => store.loadJobs(keys)),
    });
    expect(await waiting.cancelMany({ status: "pending" })).toEqual({ count: 1 });
  });
}

/** Searches and bulk changes of more Jobs than one page holds. */
export function manageVolumeContract(name: string, make: Make): void {
  describe(`many Jobs on ${name}`, () => {
    it("finds a Job behind 20 000 others with one call", async () => {
      const { scheduler } = await open(make);
      await scheduler.enqueue({ work: "ok", id: "0-needle" });
      for (let i = 0; i < 4; i += 1) await scheduler.enqueueMany(Array(5000).fill({ work: "ok" }));
      const items = [expect.objectContaining({ id: "0-needle" })];
      expect(await scheduler.jobs({ search: "-needle" })).toEqual({ items });
      expect(await scheduler.jobs({ search: "-thread" })).toEqual({ items: [] });
      expect(await scheduler.cancelMany({ search: "-needle" })).toEqual({ count: 1 });
    });

    it("retries each Job once, although they fail again between its batches", async () => {
      const { scheduler, racing, calls, drain } = await open(make);
      await scheduler.enqueueMany(Array(600).fill(ONCE));
      await drain();
      expect(await scheduler.retryMany({ dryRun: true })).toEqual({ count: 600 });
      const slow = racing(() => scheduler.enqueue(ONCE).then(drain));
      expect(await slow.retryMany({ work: "flaky" })).toEqual({ count: 600 });
      await drain();
      expect(calls.filter(({ attempt }) => attempt > 1)).toHaveLength(600);
    });
  });
}
