import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobHandlers } from "../../src/index.ts";
import { expectResumedAfter } from "../../test/contracts/deleted-run.ts";
import { expectNoChildLeft } from "../../test/contracts/emptied-jobs.ts";
import { driverOf } from "../../test/support/exchange.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { postgresFixture } from "../postgres-fixture.ts";

function database() {
  const { admin, schema, newPool } = postgresFixture();
  const pool = newPool();
  const newStore = (now?: () => number) => postgresStore(pool, { schema, now });
  return {
    newStore,
    /** Runs SQL with `s` for the schema. */
    sql: (text: string) => admin.query(text.replaceAll(/\bs\./g, `${schema}.`)),
    async tables(): Promise<string[]> {
      const text = "select 's.' || tablename as name from pg_tables where schemaname = $1";
      return (await admin.query(text, [schema])).rows.map(({ name }) => name).sort();
    },
    open(work: JobHandlers = { mail() {} }) {
      const scheduler = createScheduler({ store: newStore(), work, onEvent() {} });
      onTestFinished(() => scheduler.stop());
      return scheduler;
    },
  };
}

const deleteAll = (tables: string[]) => tables.map((name) => `delete from ${name}`).join(";");
const TWO = [{ work: "mail" }, { work: "mail", group: "acme" }];

it.each<[string, (tables: string[]) => string, number]>([
  ["DELETE in alphabetical order", deleteAll, 2],
  ["DELETE in reverse order", (tables) => deleteAll(tables.reverse()), 2],
  ["DELETE of jobs", () => "delete from s.jobs", 2],
  ["DELETE of job_counts", () => "delete from s.job_counts", 4],
  ["TRUNCATE of all tables", (tables) => `truncate ${tables} restart identity`, 2],
  ["TRUNCATE of jobs", () => "truncate s.jobs restart identity", 2],
  ["TRUNCATE of job_counts", () => "truncate s.job_counts", 4],
])("after %s, Jobs are counted, listed and run", async (_, empty, left) => {
  const { open, sql, tables } = database();
  const scheduler = open();
  await scheduler.enqueueMany(TWO);
  await sql(empty(await tables()));
  await scheduler.enqueueMany(TWO);
  expect((await scheduler.counts()).mail?.pending).toBe(left);
  expect((await scheduler.jobs({ work: "mail" })).items).toHaveLength(left);
  await scheduler.runDue();
  expect((await open().counts()).mail).toMatchObject({ pending: 0, succeeded: left });
});

it.each([
  ["jobs", undefined],
  ["job_counts", 2],
])(
  "a store that opens corrects the counts if %s was emptied without triggers",
  async (table, n) => {
    const { open, sql } = database();
    await open().enqueueMany(TWO);
    await sql(`set local session_replication_role = replica; delete from s.${table}`);
    expect((await open().counts()).mail?.pending).toBe(n);
  },
);

it.each(["delete from", "truncate"])("%s jobs leaves no dependencies", async (command) => {
  const { open, sql } = database();
  const scheduler = open();
  await scheduler.enqueue({ work: "mail", id: "first" });
  await scheduler.enqueue({ work: "mail", id: "second", after: ["first"] });
  await sql(`${command} s.jobs`);
  expect((await sql("select from s.dependencies")).rows).toEqual([]);
});

it.each(["delete from", "truncate"])("%s jobs resumes a schedule that waits", (command) =>
  expectResumedAfter(command, database().newStore),
);

it("delete from jobs leaves no child of a waiting parent", () =>
  expectNoChildLeft(database().newStore()));

it("a running worker keeps its limits when all tables are emptied", async () => {
  const { newStore, sql, tables } = database();
  const { enqueue, exchange } = await driverOf(newStore(), { a: { ordered: true } });
  const next = async () => (await exchange(5)).jobs.map(({ record }) => record.id);
  await enqueue(3, (i) => ({ work: "a", id: `old-${i}`, group: "g" }));
  expect(await next()).toEqual(["old-0"]);
  await sql(`truncate ${await tables()} restart identity`);
  await enqueue(3, (i) => ({ work: "a", id: `new-${i}`, group: "g" }));
  expect([await next(), await next()]).toEqual([["new-0"], ["new-1"]]);
});

const RESTART_ALL = (at: number) =>
  ["jobs", "job_data", "turns"]
    .map((table) => `alter table s.${table} alter column seq restart ${at}`)
    .join(";");

it.each([
  ["restarts under a running process", 1, false, 2],
  ["restarts before a batch that passes the old numbers", 1, false, 60],
  ["is somewhat behind when a process starts", 40, true, 2],
])("a group stays in order if every sequence %s", async (_, at, reopens, count) => {
  const { open, sql } = database();
  const order: unknown[] = [];
  const work = {
    sync: { ordered: true, handler: ({ input }: { input: unknown }) => void order.push(input) },
  };
  const jobs = Array.from({ length: 3 + count }, (_, input) => ({
    work: "sync",
    group: "g",
    input,
  }));
  const before = open(work);
  await before.enqueueMany(Array.from({ length: 45 }, () => ({ work: "other" })));
  await before.enqueueMany(jobs.slice(0, 3));
  await sql(`update s.jobs set created_at = created_at - 1; ${RESTART_ALL(at)}`);
  const after = reopens ? open(work) : before;
  await after.enqueueMany(jobs.slice(3));
  await after.runDue();
  expect(order).toEqual(jobs.map(({ input }) => input));
});

it("steps stay in order if only their sequence is behind", async () => {
  const { open, sql } = database();
  await open().enqueue({ work: "mail" });
  const addStep = (name: string) =>
    sql(`insert into s.job_data values ('default', 'a', 0, 'step', '${name}', '{}', 0)`);
  for (const name of ["a", "b"]) await addStep(name);
  await sql("alter table s.job_data alter column seq restart");
  await open().counts();
  await addStep("c");
  const { rows } = await sql("select name from s.job_data order by seq");
  expect(rows.map(({ name }) => name)).toEqual(["a", "b", "c"]);
});

it.each([
  ["higher", "xid + 1000000000"],
  ["lower", "3"],
])("groups from a cluster with %s transaction ids take turns with new ones", async (_, xid) => {
  const { newStore, sql } = database();
  const { store, enqueue, exchange } = await driverOf(newStore(), { a: {} });
  const wakeGroups = () => store.wakeGroups({ work: "", groupKey: "" }, 200);
  await enqueue(1, () => ({ work: "a", id: "copied", group: "copied" }));
  await wakeGroups();
  await sql(`update s.turns set xid = ${xid}`);
  await enqueue(20, () => ({ work: "a", group: "new" }));
  await wakeGroups();
  const ids: string[] = [];
  for (let i = 0; i < 3; i += 1)
    ids.push(...(await exchange(1)).jobs.map(({ record }) => record.id));
  expect(ids).toContain("copied");
});
