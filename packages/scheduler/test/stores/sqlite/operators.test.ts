import { expect, it, onTestFinished } from "vitest";
import { migrationSql } from "../../../src/sqlite.ts";
import { expectResumedAfter } from "../../contracts/deleted-run.ts";
import { expectNoChildLeft } from "../../contracts/emptied-jobs.ts";
import { driverOf, START } from "../../support/exchange.ts";
import { sqliteStore } from "../../support/internal-stores.ts";
import { connectionTo, newFile, schedulerOn } from "../../support/sqlite.ts";

const INDEXES =
  "select name from sqlite_master where type = 'index' and sql is not null order by 1";

it("dropped indexes are created again when the store opens", async () => {
  const file = newFile();
  const own = connectionTo(file);
  own.exec(migrationSql());
  const before = own.prepare(INDEXES).all();
  for (const { name } of before) own.exec(`drop index ${name}`);
  await schedulerOn(sqliteStore(file)).enqueue("one");
  expect(own.prepare(INDEXES).all()).toEqual(before);
});

it("an index that is dropped under an open store is named, and no key is duplicated", async () => {
  const file = newFile();
  const { scheduler } = schedulerOn(sqliteStore(file));
  const job = { work: "a", unique: "key" } as const;
  await scheduler.enqueue(job);
  connectionTo(file).exec("drop index mesh_jobs_unique");
  const error = { code: "damaged", message: expect.stringMatching(/jobs_unique\nhelp: restart/) };
  await expect(scheduler.enqueue(job)).rejects.toMatchObject(error);
});

it("duplicates that keep a unique index from being created are reported", async () => {
  const file = newFile();
  const { scheduler } = schedulerOn(sqliteStore(file));
  await scheduler.enqueueMany(["one", "two"].map((unique) => ({ work: "a", unique })));
  await scheduler.stop();
  connectionTo(file).exec("drop index mesh_jobs_unique; update mesh_jobs set unique_key = 'same'");
  await expect(sqliteStore(file).open()).rejects.toThrow(/mesh_jobs_unique .*\nhelp: delete/);
});

it("deleting all Jobs resumes a schedule that waits for its run", () =>
  expectResumedAfter("delete from", (now) => sqliteStore(":memory:", { now })));

it.each([
  ["the machine's", undefined],
  ["a past", () => START - 10 * 365 * 86_400_000],
])("deleting all Jobs leaves no child of a waiting parent, under %s clock", (_, now) =>
  expectNoChildLeft(sqliteStore(":memory:", { now })),
);

it("a running worker keeps its limits when its handler's row is deleted", async () => {
  const file = newFile();
  const store = sqliteStore(file);
  onTestFinished(() => store.close());
  const { enqueue, exchange } = await driverOf(store, { a: { ordered: true } });
  const next = async () => (await exchange(5)).jobs.map(({ record }) => record.id);
  await enqueue(3, (i) => ({ work: "a", id: `old-${i}`, group: "g" }));
  expect(await next()).toEqual(["old-0"]);
  connectionTo(file).exec("delete from mesh_handlers; delete from mesh_jobs");
  await enqueue(3, (i) => ({ work: "a", id: `new-${i}`, group: "g" }));
  expect([await next(), await next()]).toEqual([["new-0"], ["new-1"]]);
});
