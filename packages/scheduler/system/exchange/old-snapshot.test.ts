import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type HandlerContext } from "../../src/index.ts";
import { driverOf, HOUR_MS, START } from "../../test/support/exchange.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { postgresFixture } from "../postgres-fixture.ts";

/** The queue `a` has so many dead rows that its claims skip to a bookmark. */
async function setUp() {
  const { newPool, schema, admin } = postgresFixture();
  const clock = { now: START };
  const store = postgresStore(newPool(), { schema, now: () => clock.now });
  const driver = await driverOf(store, { a: {} });
  const report = await admin.connect();
  onTestFinished(() => report.release(true));
  await report.query("begin isolation level repeatable read; select from pg_class limit 1");
  await driver.enqueue(6_000, () => ({ work: "a" }));
  await driver.run(6_000, 1_000);
  await driver.exchange(0);
  return { store, clock, driver };
}

it("runDue runs a woken parent that is due before the bookmark", async () => {
  const { store, clock, driver } = await setUp();
  const a = ({ children }: HandlerContext) => children("parts", [{ work: "part" }]);
  const scheduler = createScheduler({ store, work: { a, part() {} } });
  onTestFinished(() => scheduler.stop());
  await driver.producer.enqueue({ work: "a", id: "parent" });
  const parts = createScheduler({ store, work: { a } });
  onTestFinished(() => parts.stop());
  await parts.runDue();
  clock.now += HOUR_MS;

  await scheduler.runDue();
  expect(await scheduler.job("parent")).toMatchObject({ status: "succeeded" });
});

it("a claim under a bookmark says when to read the queue from its start", async () => {
  const { clock, driver } = await setUp();
  clock.now += HOUR_MS;
  expect((await driver.exchange(1)).queues[0]?.nextAt).toBe(Infinity);
  expect((await driver.exchange(1)).queues[0]?.nextAt).toBe(clock.now + 1_000);
});
