import { describe, expect, it, onTestFinished } from "vitest";
import { postgresStore } from "../../src/postgres.ts";
import type { Cursor } from "../../src/stores/postgres/cursors.ts";
import { driverOf, type NewJob, START } from "../../test/support/exchange.ts";
import { postgresFixture } from "../postgres-fixture.ts";

/** As with millions of dead rows under an old snapshot: no rewind is due for minutes. */
const rewindCostsMs = [5_000, 5_000];

/** A queue whose cursor follows the clock. */
async function setUp(other: Partial<NewJob>, seesOtherTests = false) {
  const { admin, newPool, schema } = postgresFixture();
  const clock = { now: START };
  const store = postgresStore(newPool(), { schema, now: () => clock.now });
  const driver = await driverOf(store, { a: {} }, (own) => {
    const cursor = own as Cursor;
    // A long transaction of another test would cause a rewind, which finds every Job.
    return { ...cursor, rewindCostsMs, mayHaveLateJobs: seesOtherTests && cursor.mayHaveLateJobs };
  });
  const transaction = await admin.connect();
  onTestFinished(() => transaction.release(true));
  /** Runs another Job every second, and returns the ids of all Jobs that started. */
  async function pass(seconds: number): Promise<string[]> {
    const ids: string[] = [];
    for (let second = 0; second < seconds; second += 1) {
      clock.now += 1_000;
      await driver.enqueue(1, () => ({ work: "a", ...other }));
      ids.push(...(await driver.exchange(10)).jobs.map(({ record }) => record.id));
    }
    return ids;
  }
  async function beginEnqueue({ startAt, ...fields }: Partial<NewJob>): Promise<void> {
    await transaction.query("begin");
    const job = { work: "a", id: "late", ...fields, ...(startAt && { startAt: clock.now + 1 }) };
    await driver.producer.enqueue(job, { transaction });
  }
  return { admin, pass, beginEnqueue, commit: () => transaction.query("commit") };
}

describe("while rewinds are slow, a Job starts within 10 seconds of its commit", () => {
  it.each([
    ["among plain Jobs", {}, {}],
    ["among Jobs of its priority", { priority: 2 }, { priority: 2 }],
    ["with a new priority among plain Jobs", { priority: 2 }, {}],
    ["with a new priority among others", { priority: 2 }, { priority: 1 }],
    ["that was delayed", { startAt: 1 }, {}],
  ])("%s", async (_, late, other) => {
    const { pass, beginEnqueue, commit } = await setUp(other);
    await pass(14);
    await beginEnqueue(late);
    await pass(9);
    await commit();
    expect(await pass(10)).toContain("late");
  });

  it("after a transaction of any length", async () => {
    const { admin, pass, beginEnqueue, commit } = await setUp({}, true);
    await pass(1);
    await beginEnqueue({});
    await admin.query(`do $$ begin
      set synchronous_commit = off;
      for i in 1..250 loop perform pg_current_xact_id(); commit; end loop; end $$`);
    await pass(40);
    await commit();
    expect(await pass(10)).toContain("late");
  });
});
