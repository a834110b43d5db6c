import { describe, expect, it, onTestFinished } from "vitest";
import { passTime } from "../src/jobs/maintenance.ts";
import { runtimeOf } from "../src/service/runtime.ts";
import { outcomeHoldOf } from "../src/stores/sql/postgres-dialect.ts";
import { retentionMethods } from "../src/stores/sql/retention.ts";
import { intercept } from "../test/support/intercept.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

async function openTransaction(isolation: string) {
  const { newPool, newScheduler } = postgresFixture();
  const { scheduler, store } = newScheduler(newPool());
  const transaction = await newPool().connect();
  onTestFinished(() => transaction.release(true));
  await scheduler.jobs();
  await transaction.query(`begin isolation level ${isolation}`);
  const expire = () => passTime(runtimeOf({ store, onEvent() {} }));
  const ids = async () => (await scheduler.jobs()).items.map(({ id }) => id).sort();
  return { scheduler, store, transaction, expire, ids };
}

const brief = { work: "mail", ttlSecondsAfterFinished: 0 } as const;

describe.skipIf(!serverUrl)("a dependency that ends while its dependent is uncommitted", () => {
  it.each(["read committed", "repeatable read"])("is kept for it under %s", async (isolation) => {
    const { scheduler, store, transaction, expire, ids } = await openTransaction(isolation);
    await scheduler.enqueue({ ...brief, id: "earlier" });
    await scheduler.runDue();
    await scheduler.enqueue({ ...brief, id: "first" });
    await scheduler.enqueue({ work: "mail", id: "second", after: ["first"] }, { transaction });
    expect((await scheduler.runDue()).count).toBe(1);
    await expire();
    // The Jobs that bulk deletion leaves to the caller are found by another statement.
    const { deleteExpired } = retentionMethods(store.database, async () => undefined);
    await passTime(runtimeOf({ store: intercept(store, { deleteExpired }), onEvent() {} }));
    expect(await ids()).toContain("first");

    await transaction.query("commit");
    await expire();
    await scheduler.runDue();
    expect(await ids()).toEqual(["first", "second"]);
    expect((await scheduler.job("second"))?.status).toBe("succeeded");
  });

  it("counts as succeeded if it expires right after the enqueue has read it", async () => {
    const { scheduler, transaction, expire, ids } = await openTransaction("read committed");
    await scheduler.enqueue({ ...brief, id: "first" });
    await scheduler.runDue();
    // Without the hold, so that another test's open transaction cannot keep that Job.
    const send = transaction.query.bind(transaction) as (...args: unknown[]) => Promise<unknown>;
    Object.assign(transaction, {
      async query(query: string | { text: string }, ...rest: unknown[]) {
        const text = typeof query === "string" ? query : query.text;
        if (text.includes("after_id, state")) await expire();
        return send(text.replace("pg_advisory_xact_lock_shared", "concat"), ...rest);
      },
    });
    await scheduler.enqueue({ work: "mail", id: "second", after: ["first"] }, { transaction });
    expect(await ids()).toEqual([]);
    await transaction.query("commit");
    await scheduler.runDue();
    expect((await scheduler.job("second"))?.status).toBe("succeeded");
  });

  it("is kept beyond the history limit of its schedule", async () => {
    const { scheduler, transaction } = await openTransaction("read committed");
    const jobTemplate = { work: "mail" };
    const schedule = "0 0 1 1 *";
    await scheduler.apply({ name: "s", schedule, successfulJobsHistoryLimit: 0, jobTemplate });
    const id = await scheduler.trigger("s");
    await scheduler.enqueue({ work: "mail", id: "second", after: [id] }, { transaction });
    await scheduler.runDue();
    await transaction.query("commit");
    await scheduler.runDue();
    expect((await scheduler.job("second"))?.status).toBe("succeeded");
  });

  it("is not kept for a transaction that enqueued without dependencies", async () => {
    const { scheduler, transaction, expire, ids } = await openTransaction("read committed");
    await scheduler.enqueue({ ...brief, id: "first" });
    await scheduler.enqueue({ work: "mail" }, { transaction });
    await scheduler.runDue();
    await expire();
    expect(await ids()).toEqual([]);
  });
});

describe.skipIf(!serverUrl)("a hold that is 100 transactions old", () => {
  it.each([
    ["an older row", 101, true],
    ["a newer row", 99, false],
    ["a row that is newer than the statement", -1_000, false],
    ["a frozen row whose age has wrapped around", 3_000_000_000, true],
  ])("and %s", async (_, age, isDeletable) => {
    const client = await postgresFixture().newPool().connect();
    onTestFinished(() => client.release(true));
    await client.query("begin; create temporary table jobs ()");
    const xidAt = (ago: number) => `((pg_current_xact_id()::text::bigint - ${ago}) & 4294967295)`;
    const { rows } = await client.query(
      `select ${outcomeHoldOf("jobs").allows(xidAt(100))} as allows
      from (select ${xidAt(age)}::text::xid as xmin) j`,
    );
    expect(rows).toEqual([{ allows: isDeletable }]);
  });
});
