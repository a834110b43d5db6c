import { DatabaseSync } from "node:sqlite";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { migrationSql } from "../../../src/sqlite.ts";
import { SQLITE_DIALECT } from "../../../src/stores/sqlite/dialect.ts";
import { sqliteStore } from "../../support/internal-stores.ts";
import { connectionTo, newFile, schedulerOn } from "../../support/sqlite.ts";

const values = {
  namespace: fc.constantFrom("default", "shop"),
  work: fc.constantFrom("a", "b"),
  status: fc.constantFrom("pending", "running", "succeeded", "failed", "cancelled"),
};
const assignments = fc
  .record(values, { requiredKeys: [] })
  .map((given) => Object.entries(given).map(([column, value]) => `${column} = '${value}'`));
const condition = assignments.map((all) => ["true", ...all].join(" and "));
const insert = fc.record(values).map(
  ({ namespace, work, status }) =>
    `insert into mesh_jobs (namespace, id, version, work, status, spec, created_at)
      select '${namespace}', coalesce(max(rowid), 0), 1, '${work}', '${status}', '{}', 0
      from mesh_jobs`,
);
const write = fc.oneof(
  { arbitrary: insert, weight: 4 },
  fc
    .tuple(assignments, condition)
    .map(([set, where]) => `update mesh_jobs set ${["version = 2", ...set]} where ${where}`),
  condition.map((where) => `delete from mesh_jobs where ${where}`),
  fc
    .constantFrom("true", "work = 'a'")
    .map((where) => `delete from mesh_job_counts where ${where}`),
);

it("the stored counts equal a count of the rows after any writes", async () => {
  const database = new DatabaseSync(":memory:");
  database.exec(migrationSql());
  const read = (text: string) => database.prepare(`${text} order by 1, 2, 3`).all();
  await fc.assert(
    fc.property(fc.array(write, { maxLength: 30, size: "max" }), (writes) => {
      database.exec("delete from mesh_jobs");
      expect(read("select * from mesh_job_counts")).toEqual([]);
      for (const text of writes) database.exec(text);
      expect(read(`select * from ${SQLITE_DIALECT.listing.counts} where count <> 0`)).toEqual(
        read("select namespace, work, status, count(*) as count from mesh_jobs group by 1, 2, 3"),
      );
    }),
  );
  database.close();
});

it.each([
  ["mesh_job_counts", "mesh_jobs"],
  ["mesh_jobs", "mesh_job_counts"],
])("counts start from zero after %s and then %s are emptied", async (...tables) => {
  const file = newFile();
  const { scheduler, enqueue } = schedulerOn(sqliteStore(file));
  for (const id of ["one", "two"]) await enqueue(id);
  for (const table of tables) connectionTo(file).exec(`delete from ${table}`);
  await enqueue("three");
  expect((await scheduler.counts()).a?.pending).toBe(1);
});

it.each(["drop trigger mesh_count_insert", "drop table mesh_job_counts"])(
  "Jobs are counted again when the store opens after: %s",
  async (damage) => {
    const file = newFile();
    const before = schedulerOn(sqliteStore(file));
    await before.enqueue("one");
    await before.scheduler.runDue();
    await before.enqueue("two");
    await before.scheduler.stop();
    connectionTo(file).exec(damage);
    const { scheduler, enqueue } = schedulerOn(sqliteStore(file));
    await enqueue("three");
    expect((await scheduler.counts()).a).toMatchObject({ pending: 2, succeeded: 1 });
  },
);
