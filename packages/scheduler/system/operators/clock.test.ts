import { once } from "node:events";
import { expect, it, onTestFinished, vi } from "vitest";
import { createScheduler, type JobContext, type JobHandlers } from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { clockContract } from "../../test/contracts/clock.ts";
import { claimJobs, reserveJobs } from "../../test/support/claims.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { waitUntil } from "../../test/support/time.ts";
import { postgresFixture } from "../postgres-fixture.ts";

const claim = (worker: string) => ({ worker, works: ["mail"], limit: 10, leaseMs: 30_000 });

/** The search path puts a function before the server's clock, so that a test can set it. */
async function steppedServer() {
  const { admin, schema, newPool } = postgresFixture();
  await admin.query(`create schema ${schema};
    create table ${schema}.step as select 0 as seconds;
    create function ${schema}.clock_timestamp() returns timestamptz language sql as $$
      select pg_catalog.clock_timestamp() + seconds * interval '1 s' from ${schema}.step $$`);
  const pool = newPool({ options: `-c search_path=${schema},pg_catalog` });
  return {
    step: (seconds: number) => admin.query(`update ${schema}.step set seconds = ${seconds}`),
    /** A process that has read the clock just now. */
    async open(work: JobHandlers = {}) {
      const store = postgresStore(pool, { schema });
      const scheduler = createScheduler({ store, work, onEvent() {} });
      onTestFinished(() => scheduler.stop());
      await scheduler.counts();
      return { store, scheduler };
    },
  };
}

clockContract("PostgreSQL", async () => {
  const server = await steppedServer();
  const { store } = await server.open();
  let offset = 0;
  return {
    store,
    async step(seconds) {
      offset += seconds;
      await server.step(offset);
      // A claim reads the clock.
      await claimJobs(store, { ...claim("a"), works: ["none"] });
    },
  };
});

it("a process that starts after a step back shortens a dead worker's lease", async () => {
  const { open, step } = await steppedServer();
  const before = await open();
  await before.scheduler.enqueue({ work: "mail", id: "one" });
  const seenAt = before.store.now();
  const worker = { id: "a", host: "h", pid: 1, works: ["mail"], concurrency: 1, startedAt: seenAt };
  await before.store.flow.saveWorker({ ...worker, seenAt, expiresAt: seenAt + 30_000 });
  await claimJobs(before.store, claim("a"));
  await step(-3_600);
  const { store } = await open();
  await store.wakeAhead();
  expect(await store.nextLeaseEnd(["mail"])).toBeLessThanOrEqual(store.now() + 40_000);
});

const claimedIds = async (store: InternalStore) =>
  (await claimJobs(store, claim("a"))).map(({ id }) => id).sort();

it.each([-3_600, -60])("after a step of %i s, a late reader expires no lease", async (seconds) => {
  const { open, step } = await steppedServer();
  const late = await open();
  await step(seconds);
  const { store, scheduler } = await open();
  await scheduler.enqueue({ work: "mail", id: "alive" });
  await claimJobs(store, claim("a"));
  await scheduler.enqueue({ work: "mail", id: "dead" });
  await claimJobs(store, { ...claim("b"), leaseMs: -1_000 });
  expect(await late.store.lapsedJobs(["mail"], 10)).toMatchObject([{ id: "dead" }]);
});

it("after a step forward, an early reader leaves the others time to renew", async () => {
  const { open, step } = await steppedServer();
  const [late, early] = [await open(), await open()];
  await late.scheduler.enqueue({ work: "mail" });
  await claimJobs(late.store, claim("a"));
  await step(3_600);
  await claimJobs(early.store, claim("b"));
  expect(early.store.now() - late.store.now()).toBeGreaterThan(3_000_000);
  expect(await early.store.lapsedJobs(["mail"], 10)).toEqual([]);
});

it("after a step back, a late reader takes no reserved Job", async () => {
  const { open, step } = await steppedServer();
  const late = await open();
  await step(-3_600);
  const { store, scheduler } = await open();
  await scheduler.enqueue({ work: "mail" });
  expect(await reserveJobs(store, claim("b"))).toHaveLength(1);
  expect(await claimedIds(late.store)).toEqual([]);
});

it("after a step back, a late reader applies no deadline and no retention early", async () => {
  const { open, step } = await steppedServer();
  const late = await open();
  await step(-3_600);
  const { scheduler } = await open({ mail() {} });
  await scheduler.enqueue({ work: "mail", id: "done", ttlSecondsAfterFinished: 600 });
  await scheduler.runDue();
  await scheduler.enqueue({ work: "other", id: "waiting", activeDeadlineSeconds: 600 });
  await late.store.deleteExpired({ keepMs: 0, limit: 10 });
  expect(await scheduler.job("done")).toMatchObject({ status: "succeeded" });
  const [waiting] = await late.store.overdueJobs(10);
  expect(waiting?.deadlineAt).toBeGreaterThan(late.store.now());
});

it("what a late reader enqueues after the workers have recovered is woken too", async () => {
  const { open, step } = await steppedServer();
  const late = await open();
  await step(-3_600);
  const { store } = await open();
  await store.wakeAhead();
  await late.scheduler.enqueueMany([
    { work: "mail", id: "plain" },
    { work: "mail", id: "grouped", group: "acme" },
    { work: "mail", id: "ranked", priority: 1 },
    { work: "mail", id: "timed", startAt: Date.now() + 60_000 },
  ]);
  const debounced = (key: string, seconds: number) =>
    late.scheduler.enqueue({ work: "mail", debounce: { key, seconds } });
  const [soon] = [await debounced("soon", 0), await debounced("later", 600)];
  await store.wakeAhead();
  const ids = new Set<string>();
  await vi.waitFor(async () => {
    for (const id of await claimedIds(store)) ids.add(id);
    expect(ids).toEqual(new Set([soon.id, "grouped", "plain", "ranked"]));
  }, 30_000);
});

it("a Job from before a step back keeps its backoff and snooze, and succeeds once", async () => {
  const { open, step } = await steppedServer();
  const backoff = { kind: "Constant", delaySeconds: 0.05 } as const;
  await (await open()).scheduler.enqueue({ work: "mail", id: "one", backoffLimit: 1, backoff });
  await step(-3_600);
  let calls = 0;
  const mail = ({ snooze }: JobContext) => {
    calls += 1;
    if (calls === 1) throw new Error("not yet");
    return calls === 2 ? snooze({ seconds: 0.05 }) : undefined;
  };
  const { scheduler } = await open({ mail: { handler: mail } });
  await scheduler.start();
  await waitUntil(async () => (await scheduler.job("one"))?.status === "succeeded");
  expect(calls).toBe(3);
});

const TIMEOUTS = ["attemptDeadlineSeconds", "activeDeadlineSeconds"];

it.each(TIMEOUTS)("a Job from before a step back runs no longer than its %s", async (field) => {
  const { open, step } = await steppedServer();
  await (await open()).scheduler.enqueue({ work: "mail", id: "one", [field]: 1 });
  await step(-3_600);
  const { scheduler } = await open({
    mail: { handler: ({ signal }: JobContext) => once(signal, "abort") },
  });
  await scheduler.start();
  await waitUntil(async () => (await scheduler.job("one"))?.status === "failed");
});
