import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobContext } from "../../src/index.ts";
import {
  exchangeContract,
  exchangeWorld,
  sqlExchangeContract,
} from "../../test/contracts/exchange.ts";
import { reserveJobs } from "../../test/support/claims.ts";
import { driverOf, START, WAIT } from "../../test/support/exchange.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { gate } from "../../test/support/started.ts";
import { useContractStores } from "../contract-stores.ts";
import { postgresFixture } from "../postgres-fixture.ts";

const postgres = useContractStores();

exchangeContract("PostgreSQL", postgres);

it.each([{}, { priority: 5 }, { group: "g" }])(
  "another worker's reservation hides no Job with %o that is enqueued during a claim",
  async (fields) => {
    const clock = { now: START };
    const store = postgres(() => clock.now);
    const { producer, exchange } = await driverOf(store, { a: {} });
    await producer.enqueue({ work: "a", id: "reserved", ...fields });
    const request = { works: ["a"], worker: "other", limit: 1, leaseMs: 600_000 };
    await reserveJobs(store, request);
    clock.now = START + 2;
    await producer.enqueue({ work: "a", id: "next", ...fields });
    // The claim read the clock before the enqueue did.
    clock.now = START + 1;
    expect((await exchange(1)).queues[0]?.nextAt).toBe(START + 2);
    clock.now = START + 2;
    expect((await exchange(1)).jobs.map(({ record }) => record.id)).toEqual(["next"]);
  },
);
sqlExchangeContract("PostgreSQL", postgres);

it("a group gets its turn after a transaction that was open during many others", async () => {
  const { admin, newPool, schema } = postgresFixture();
  const store = postgresStore(newPool(), { schema });
  const { producer, exchange } = await driverOf(store, { a: {} });
  const next = async () => (await exchange(1)).jobs.map(({ record }) => record.id);
  const transaction = await admin.connect();
  onTestFinished(() => transaction.release(true));
  await transaction.query("begin");
  await producer.enqueue({ work: "a", id: "late", group: "g" }, { transaction });
  for (let i = 0; i < 300; i += 1) await admin.query("select pg_current_xact_id()");
  await producer.enqueue({ work: "a", id: "early", group: "other" });
  expect([await next(), await next()]).toEqual([["early"], []]);
  await transaction.query("commit");
  expect(await next()).toEqual(["late"]);
});

async function setUp() {
  const fixture = postgresFixture();
  const { admin, newPool, schema } = fixture;
  return {
    ...(await exchangeWorld((now) => postgresStore(newPool(), { schema, now }))),
    admin,
    newPool,
    schema,
    notify: (payload: string) =>
      admin.query("select pg_notify($1, $2)", [`${schema}_news`, payload]),
    /** Locks the row of a Job, and returns the function that unlocks it. */
    async lockJob(id: string) {
      const client = await admin.connect();
      onTestFinished(() => client.release(true));
      await client.query(`begin; select from ${schema}.jobs where id = '${id}' for update`);
      return () => client.query("rollback");
    },
  };
}

describe("when a failover loses a claim and another worker claims the Job", () => {
  const limits = { concurrency: { global: 1 } };

  async function loseClaim(end: () => unknown) {
    const world = await setUp();
    const { admin, schema, store, clock } = world;
    const finished = gate();
    const signals: AbortSignal[] = [];
    const handler = ({ signal }: JobContext) => {
      signals.push(signal);
      return finished.opened.then(end);
    };
    const first = world.newScheduler({ a: { ...limits, handler } });
    onTestFinished(finished.open);
    const second = await driverOf(store, { a: limits });
    await first.enqueue({ work: "a" });
    await admin.query(`create table ${schema}.saved as select * from ${schema}.jobs`);
    await first.start({ concurrency: 1 });
    await expect.poll(() => signals, WAIT).toHaveLength(1);
    await admin.query(`delete from ${schema}.jobs;
      insert into ${schema}.jobs overriding system value select * from ${schema}.saved`);
    clock.now += 1;
    await second.run(1, 1);
    const rows = async () => (await admin.query(`select * from ${schema}.jobs`)).rows;
    return { ...world, first, second, signals, finished, rows, leased: await rows() };
  }

  it("the first attempt is aborted at its next heartbeat", async () => {
    const { notify, signals, rows, leased } = await loseClaim(() => undefined);
    const reason = () => notify("changes other").then(() => signals[0]?.reason);
    await expect.poll(reason, WAIT).toMatchObject({ code: "leaseLost" });
    expect(await rows()).toEqual(leased);
  });

  it.each([
    ["success", () => "first"],
    ["failure", () => Promise.reject(new Error("failed"))],
  ])("the first attempt's %s does not overwrite the new lease", async (_, end) => {
    const { first, second, finished, rows, leased } = await loseClaim(end);
    finished.open();
    await first.stop({ drainSeconds: 60 });
    expect(await rows()).toEqual(leased);
    expect((await second.exchange(0)).stored).toEqual([true]);
  });
});

describe("a locked row", () => {
  it("of a due Job is reported once as a stall", async () => {
    const { newScheduler, lockJob, count, eventsOf } = await setUp();
    const scheduler = newScheduler({ a() {} }, 1);
    await scheduler.enqueue({ work: "a", id: "locked" });
    const unlock = await lockJob("locked");
    await scheduler.start();
    await expect.poll(() => count("worker.stalled"), WAIT).toBeGreaterThan(0);
    await unlock();
    await expect.poll(() => count("job.succeeded"), WAIT).toBe(1);
    const message = expect.stringMatching(/^slots are free.*due Jobs of a are locked\nhelp: /);
    expect(eventsOf("worker.stalled")).toMatchObject([{ message }]);
  });

  it("of a result fails that write, and the exchange still claims", async () => {
    const { store, lockJob } = await setUp();
    const { enqueue, exchange } = await driverOf(store, { a: {} });
    await enqueue(2, (i) => ({ work: "a", id: `job-${i}` }));
    await exchange(1);
    await lockJob("job-0");
    expect(await exchange(1)).toMatchObject({
      stored: [false],
      jobs: [{ record: { id: "job-1" } }],
    });
  });

  it("of a result does not stop a worker, which stores it later", async () => {
    const { newScheduler, lockJob, count } = await setUp();
    let calls = 0;
    let unlock: (() => unknown) | undefined;
    const scheduler = newScheduler({
      async a() {
        if (++calls === 1) unlock = await lockJob("job-0");
      },
    });
    await scheduler.enqueueMany(
      Array.from({ length: 20 }, (_, i) => ({ work: "a", id: `job-${i}` })),
    );
    await scheduler.start({ concurrency: 1 });
    await expect.poll(() => calls, WAIT).toBe(20);
    expect(await scheduler.job("job-0")).toMatchObject({ status: "running" });
    await unlock?.();
    await expect.poll(() => count("job.succeeded"), WAIT).toBe(20);
    expect(calls).toBe(20);
  });
});

describe("a notification from another process", () => {
  async function listen() {
    const world = await setUp();
    const received: unknown[] = [];
    onTestFinished(world.store.onNews((topic, works) => topic === "jobs" && received.push(works)));
    // PostgreSQL loses what is sent before the connection listens.
    const ready = () => world.notify('jobs other ["ready"]').then(() => received);
    await expect.poll(ready, WAIT).toContainEqual(["ready"]);
    await world.notify('jobs other ["last"]');
    await expect.poll(() => received.at(-1), WAIT).toEqual(["last"]);
    received.length = 0;
    const { newPool, schema } = world;
    const producer = createScheduler({ store: postgresStore(newPool(), { schema }) });
    onTestFinished(() => producer.stop());
    return { ...world, received, producer };
  }

  it("names its handlers, also from a caller's transaction", async () => {
    const { received, producer, admin } = await listen();
    await producer.enqueueMany([{ work: "a" }, { work: "b" }]);
    await expect.poll(() => received, WAIT).toEqual([["a", "b"]]);
    const transaction = await admin.connect();
    onTestFinished(() => transaction.release(true));
    await transaction.query("begin");
    await producer.enqueue({ work: "c" }, { transaction });
    await transaction.query("commit");
    await expect.poll(() => received.at(-1), WAIT).toEqual(["c"]);
  });

  it("stands for all handlers if their names do not fit", async () => {
    const { received, producer } = await listen();
    await producer.enqueueMany(
      Array.from({ length: 300 }, (_, i) => ({ work: `${"long".repeat(10)}-${i}` })),
    );
    await expect.poll(() => received, WAIT).toEqual([undefined]);
  });

  it("stands for all handlers without a list of names, as from an earlier release", async () => {
    const { received, notify } = await listen();
    const payloads = ["jobs", "jobs other", "jobs other [", "jobs other 7"];
    for (const payload of payloads) await notify(payload);
    await expect.poll(() => received, WAIT).toEqual(payloads.map(() => undefined));
  });
});
