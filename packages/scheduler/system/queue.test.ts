import { expect, it, onTestFinished } from "vitest";
import { claimJobs, reserveJobs } from "../test/support/claims.ts";
import { waitUntil } from "../test/support/time.ts";
import { postgresFixture } from "./postgres-fixture.ts";

const mails = (count: number) => Array(count).fill({ work: "mail" });

async function setUp() {
  const fixture = postgresFixture();
  const { scheduler, store } = fixture.newScheduler(fixture.newPool());
  await scheduler.schedules();
  const transaction = await fixture.admin.connect();
  onTestFinished(() => transaction.release(true));
  return { ...fixture, scheduler, store, transaction };
}

it("a Job that commits behind the cursor is claimed while the backlog lasts", async () => {
  const { scheduler, store, transaction } = await setUp();
  await transaction.query("begin isolation level repeatable read");
  await scheduler.enqueue({ work: "mail", id: "late" }, { transaction });
  await scheduler.enqueueMany(mails(8_000));
  const request = { works: ["mail"], worker: "w", limit: 1, leaseMs: 60_000 };
  expect(await claimJobs(store, { ...request, limit: 5_000 })).toHaveLength(5_000);
  await transaction.query("commit");
  await waitUntil(async () => (await claimJobs(store, request))[0]?.id === "late");
  expect(await claimJobs(store, request)).toHaveLength(1);
});

it("a claim fills its limit from uneven backlogs, in equal shares", async () => {
  const { scheduler, store } = await setUp();
  const works = Array.from({ length: 300 }, (_, i) => `w${i}`);
  const jobs = [...Array(50).fill("w7"), ...Array(50).fill("w8"), "w299"].map((work) => ({ work }));
  await scheduler.enqueueMany(jobs);
  const claim = async (limit: number) =>
    (await claimJobs(store, { works, worker: "w", limit, leaseMs: 60_000 })).map(
      ({ work }) => work,
    );
  expect((await claim(9)).sort().join(" ")).toBe("w299 w7 w7 w7 w7 w8 w8 w8 w8");
});

it("a reservation writes no index entry", async () => {
  const { scheduler, store, admin, schema } = await setUp();
  await scheduler.enqueueMany(mails(3_000));
  const size = async () => (await admin.query(`select pg_indexes_size('${schema}.jobs')`)).rows;
  const before = await size();
  const request = { works: ["mail"], worker: "w", limit: 3_000, leaseMs: 60_000 };
  expect(await reserveJobs(store, request)).toHaveLength(3_000);
  expect(await size()).toEqual(before);
  expect(await claimJobs(store, request)).toEqual([]);
});

it("a caller's transaction without a NOTIFY still wakes other processes", async () => {
  const { scheduler, transaction, admin, schema } = await setUp();
  const listener = await admin.connect();
  onTestFinished(() => listener.release(true));
  const senders: number[] = [];
  listener.on("notification", ({ processId }) => senders.push(processId));
  await listener.query(`listen ${schema}_news`);
  let notifies = 0;
  const counting = {
    query(text: string, values: unknown[]) {
      if (text.includes("pg_notify")) notifies += 1;
      return transaction.query(text, values);
    },
  };
  for (let i = 1; i <= 30; i += 1) {
    await transaction.query("begin");
    await scheduler.enqueue({ work: "mail" }, { transaction: counting });
    expect(senders).toHaveLength(i - 1);
    await transaction.query("commit");
    await waitUntil(() => senders.length === i);
  }
  expect(notifies).toBeLessThan(15);
});

it.each(["id", "unique"])(
  "batches with the same %s values in opposite orders do not deadlock",
  async (field) => {
    const { scheduler, transaction, admin } = await setUp();
    const other = await admin.connect();
    onTestFinished(() => other.release(true));
    const jobs = Array.from({ length: 5_000 }, (_, i) => ({
      work: "mail" as const,
      [field]: `k${i}`,
    }));
    const commit = async (client: typeof other, batch: typeof jobs) => {
      await client.query("begin");
      const added = scheduler.enqueueMany(batch, { transaction: client });
      return added.finally(() => client.query("commit"));
    };
    const results = await Promise.all([
      commit(transaction, jobs),
      commit(other, jobs.toReversed()),
    ]);
    expect(results.flat().filter(({ isNew }) => isNew)).toHaveLength(5_000);
  },
);
