// Background work goes on beside Jobs that a caller's open transaction has locked.

import type pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type HandlerContext, type SchedulerEvent } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { START } from "../test/support/exchange.ts";
import { gate, started } from "../test/support/started.ts";
import { waitUntil } from "../test/support/time.ts";
import { postgresFixture } from "./postgres-fixture.ts";

const DAY = 86_400_000;

const work: Record<string, (context: HandlerContext) => unknown> = {
  mail() {},
  broken() {
    throw new Error("broken");
  },
  refund: ({ receive }: HandlerContext) => receive("approval", { timeoutSeconds: 3_600 }),
  parent: ({ children }: HandlerContext) =>
    children("parts", [
      { work: "elsewhere", id: "held" },
      { work: "elsewhere", id: "free" },
    ]),
};

function setUp() {
  const { newPool, schema, admin } = postgresFixture();
  const clock = { now: START };
  const events: SchedulerEvent[] = [];
  const newScheduler = (options = {}) => {
    const pool = newPool({ query_timeout: 3_000 });
    const store = postgresStore(pool, { schema, now: () => clock.now });
    const onEvent = (event: SchedulerEvent) => void events.push(event);
    const scheduler = createScheduler({ store, work, onEvent, ...options });
    onTestFinished(() => scheduler.stop({ drainSeconds: 0 }));
    return scheduler;
  };
  const scheduler = newScheduler();
  return {
    scheduler,
    newScheduler,
    clock,
    schema,
    admin,
    /** Runs `write` in a transaction, and returns the function that rolls it back. */
    async open(write: (transaction: pg.PoolClient) => Promise<unknown>) {
      const client = await admin.connect();
      onTestFinished(() => client.release(true));
      await client.query("begin");
      await write(client);
      return () => client.query("rollback");
    },
    /** Runs what is due, which must end by itself and report no outage. */
    async run(own = scheduler) {
      const result = await own.runDue({ maxSeconds: 50 });
      expect(result.timedOut).toBe(false);
      expect(events.filter(({ type }) => type.startsWith("store."))).toEqual([]);
      return result;
    },
    statuses: (...ids: string[]) =>
      Promise.all(ids.map(async (id) => (await scheduler.job(id))?.status)),
  };
}

const named = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, i) => `${prefix}-${i}`);

// More than a page of any pass, so that locked Jobs cannot hide the others.
const SIZES = [1, 600];

it.each(SIZES)("%i locked Jobs with messages delay no other wake-up", async (count) => {
  const { scheduler, open, run, statuses, schema, clock } = setUp();
  const held = named("held", count);
  await scheduler.enqueueMany([...held, "other"].map((id) => ({ work: "refund", id })));
  await run();
  const rollBack = await open(async (transaction) => {
    await scheduler.cancel("held-0", { transaction });
    await transaction.query(`select from ${schema}.jobs where id like 'held%' for update`);
  });
  for (const id of [...held, "other"]) await scheduler.send(id, "approval", true);
  await scheduler.enqueueMany([
    { work: "mail", id: "first" },
    { work: "mail", id: "second", after: ["first"] },
  ]);

  const { nextDueAt } = await run();
  expect(await statuses("held-0", "other", "second")).toEqual([
    "pending",
    "succeeded",
    "succeeded",
  ]);
  expect(Number(nextDueAt) - clock.now).toBeLessThanOrEqual(1_000);
  await rollBack();
  await run();
  expect((await scheduler.counts()).refund?.succeeded).toBe(count + 1);
});

it.each(SIZES)("%i locked dependents delay no other dependent", async (count) => {
  const { scheduler, open, run, statuses, schema, clock } = setUp();
  await scheduler.enqueueMany([
    { work: "mail", id: "first", delaySeconds: 1 },
    ...[...named("held", count), "other"].map((id) => ({ work: "mail", id, after: ["first"] })),
  ]);
  await run();
  const rollBack = await open((transaction) =>
    transaction.query(`select from ${schema}.jobs where id like 'held%' for update`),
  );
  clock.now += 1_000;

  expect((await run()).nextDueAt).toBeDefined();
  expect(await statuses("held-0", "other")).toEqual(["pending", "succeeded"]);
  await rollBack();
  expect((await run()).nextDueAt).toBeUndefined();
  expect((await scheduler.counts()).mail?.succeeded).toBe(count + 2);
});

it("a dependent whose deletion is rolled back still learns of its dependency", async () => {
  const { scheduler, open, run, statuses, clock } = setUp();
  await scheduler.enqueueMany([
    { work: "mail", id: "first", delaySeconds: 1 },
    { work: "mail", id: "held", after: ["first"] },
    { work: "mail", id: "other", after: ["first"] },
  ]);
  await run();
  const rollBack = await open(async (transaction) => {
    await scheduler.cancel("held", { transaction });
    await scheduler.delete("held", { transaction });
  });
  clock.now += 1_000;
  await run();
  expect(await statuses("held", "other")).toEqual(["pending", "succeeded"]);
  await rollBack();
  await run();
  expect(await statuses("held")).toEqual(["succeeded"]);
});

it.each(SIZES)("%i new dependents of a locked Job delay no other dependent", async (count) => {
  const { scheduler, open, run, statuses } = setUp();
  await scheduler.enqueue({ work: "elsewhere", id: "held" });
  await scheduler.enqueueMany(Array(count).fill({ work: "mail", after: ["held"] }));
  await open((transaction) => scheduler.cancel("held", { transaction }));
  await scheduler.enqueueMany([
    { work: "mail", id: "first" },
    { work: "mail", id: "second", after: ["first"] },
  ]);
  await run();
  expect(await statuses("second")).toEqual(["succeeded"]);
});

it("a locked child is cancelled after its siblings, once it is free", async () => {
  const { scheduler, open, run, statuses } = setUp();
  await scheduler.enqueue({ work: "parent", id: "parent" });
  await run();
  const rollBack = await open((transaction) => scheduler.cancel("held", { transaction }));
  await scheduler.cancel("parent");
  await run();
  expect(await statuses("held", "free")).toEqual(["pending", "cancelled"]);
  await rollBack();
  await run();
  expect(await statuses("held")).toEqual(["cancelled"]);
});

it.each(SIZES)("%i locked Jobs past their deadline delay no other deadline", async (count) => {
  const { scheduler, open, run, statuses, schema, clock } = setUp();
  const late = (id: string) => ({ work: "elsewhere", id, activeDeadlineSeconds: 5 });
  await scheduler.enqueueMany(named("held", count).map(late));
  clock.now += 1;
  await scheduler.enqueue(late("other"));
  const rollBack = await open((transaction) =>
    transaction.query(`select from ${schema}.jobs where id like 'held%' for update`),
  );
  clock.now += 6_000;

  expect((await run()).nextDueAt).toBeDefined();
  expect(await statuses("held-0", "other")).toEqual(["pending", "failed"]);
  await rollBack();
  await run();
  expect((await scheduler.counts()).elsewhere?.failed).toBe(count + 1);
});

it("a locked Job delays no shorter retention of others", async () => {
  const { scheduler, newScheduler, open, run, statuses, clock } = setUp();
  await scheduler.enqueueMany(["held", "other"].map((id) => ({ work: "broken", id })));
  await run();
  await open((transaction) => scheduler.delete("held", { transaction }));
  clock.now += 2 * DAY;
  await run(newScheduler({ keepDays: { jobs: 1 } }));
  expect(await statuses("held", "other")).toEqual(["failed", undefined]);
});

it("a locked run that is to be replaced delays no other schedule", async () => {
  const { scheduler, open, run, statuses, schema, clock } = setUp();
  const jobTemplate = { work: "elsewhere" };
  const minutely = { schedule: "* * * * *", concurrencyPolicy: "Replace", jobTemplate } as const;
  for (const name of ["held", "other"]) await scheduler.apply({ ...minutely, name });
  clock.now += 60_000;
  await run();
  const rollBack = await open((transaction) =>
    transaction.query(`select from ${schema}.jobs where id like 'held%' for update`),
  );
  clock.now += 60_000;
  await run();
  expect(await statuses("held-202610131202", "other-202610131202")).toEqual([undefined, "pending"]);
  await rollBack();
  await run();
  expect(await statuses("held-202610131201", "held-202610131202")).toEqual([undefined, "pending"]);
});

it("a locked run beyond a history limit delays no result", async () => {
  const { scheduler, open, run, schema, clock } = setUp();
  const jobTemplate = { work: "mail" };
  const schedule = "* * * * *";
  await scheduler.apply({ name: "mail", schedule, successfulJobsHistoryLimit: 1, jobTemplate });
  clock.now += 60_000;
  await run();
  await open((transaction) => transaction.query(`select from ${schema}.jobs for update`));
  for (let i = 0; i < 2; i += 1) {
    clock.now += 60_000;
    await run();
  }
  expect((await scheduler.counts()).mail).toMatchObject({ succeeded: 2 });
});

it.each([
  ["succeed", () => undefined],
  ["fail", () => Promise.reject(new Error("broken"))],
])("running Jobs that are locked when they %s delay no other result", async (_, end) => {
  const { schema, newPool } = postgresFixture();
  const ended = gate();
  let starts = 0;
  const handler = () => {
    starts += 1;
    return ended.opened.then(end);
  };
  // A result that waited for the lock would not be stored during this test.
  const store = postgresStore(newPool({ query_timeout: 600_000 }), { schema });
  const { scheduler } = await started({ task: handler }, { store });
  onTestFinished(ended.open);
  const [held, others] = [named("held", 5), named("other", 5)];
  await scheduler.enqueueMany([...held, ...others].map((id) => ({ work: "task", id })));
  await waitUntil(async () => (await scheduler.counts()).task?.running === 10, "all attempts");
  const transaction = await newPool().connect();
  onTestFinished(() => transaction.release(true));
  await transaction.query("begin");
  for (const id of held) await scheduler.cancel(id, { transaction });

  ended.open();
  await waitUntil(async () => (await scheduler.counts()).task?.running === 5, "the other results");
  await transaction.query("rollback");
  await waitUntil(async () => (await scheduler.counts()).task?.running === 0, "all results");
  expect(starts).toBe(10);
});

it("runDue runs a Job that its own background pass is slow to wake", async () => {
  const { scheduler, schema, admin } = setUp();
  await scheduler.enqueue({ work: "refund", id: "refund" });
  await scheduler.runDue();
  await scheduler.send("refund", "approval", "yes");
  await admin.query(`create function ${schema}.slow_disk() returns trigger language plpgsql
      as 'begin perform pg_sleep(0.3); return null; end';
    create trigger slow_disk after update on ${schema}.jobs
      for each row when (new.status = 'pending') execute function ${schema}.slow_disk()`);

  expect(await scheduler.runDue()).toMatchObject({ count: 1 });
  expect(await scheduler.job("refund")).toMatchObject({ status: "succeeded" });
});
