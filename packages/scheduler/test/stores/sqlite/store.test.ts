import { copyFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { expect, it, onTestFinished, vi } from "vitest";
import { lockSqlite, migrationSql } from "../../../src/sqlite.ts";
import { MIGRATIONS } from "../../../src/stores/sqlite/upgrades/list.ts";
import { fixture } from "../../contracts/released-store.ts";
import { sqliteStore } from "../../support/internal-stores.ts";
import { connectionTo, linkTo, newFile, onLockWait, schedulerOn } from "../../support/sqlite.ts";

vi.setConfig({ testTimeout: 30_000 });

it.each([
  ["", {}, /file must be/],
  ["a\0b", {}, /file must be/],
  ["a.db", { drivr: DatabaseSync }, /drivr/],
  ["a.db", { driver: "better-sqlite3" }, /driver: must be a database class/],
  ["a.db", { now: 5 }, /now: must be a function/],
  ["a.db", { exclusive: "yes" }, /exclusive: must be true or false/],
  ["a.db", { migrate: 0 }, /migrate: must be true or false/],
  ["a.db", null, /invalid options/],
])("sqliteStore(%j, %j) is refused", (file, options, message) => {
  const call = () => sqliteStore(file, options as never);
  expect(call).toThrow(message);
  expect(call).toThrow(expect.objectContaining({ name: "TypeError", code: "invalidArgument" }));
});

it("a class that is not a driver is refused", async () => {
  const store = sqliteStore(newFile(), { driver: Date as never, now: undefined });
  await expect(store.open()).rejects.toMatchObject({ code: "noDriver" });
});

it("a transaction on another database is refused, also as the first call", async () => {
  const { enqueue } = schedulerOn(sqliteStore(newFile(), { driver: DatabaseSync }));
  const [other, closed] = [connectionTo(newFile()), connectionTo(":memory:")];
  closed.close();
  for (const own of [other, connectionTo(":memory:"), closed, {}]) {
    await expect(enqueue("a", own)).rejects.toMatchObject({
      name: "TypeError",
      code: "invalidTransaction",
    });
  }
  expect(other.prepare("select name from sqlite_master").all()).toEqual([]);
});

it("a connection without a transaction is refused, also as the first call", async () => {
  const file = newFile();
  const { enqueue, scheduler } = schedulerOn(sqliteStore(file));
  const own = connectionTo(file);
  await expect(enqueue("a", own)).rejects.toThrow(/begin one first/);
  await scheduler.counts();
  await expect(enqueue("a", own)).rejects.toMatchObject({ code: "invalidTransaction" });
  expect(await scheduler.job("a")).toBeUndefined();
});

it("a transaction may be the first call, or reach the file by a link or attachment", async () => {
  const file = newFile();
  const { commit, scheduler } = schedulerOn(sqliteStore(file));
  await commit("first", connectionTo(file));
  await commit("linked", connectionTo(linkTo(file)));
  const other = connectionTo(":memory:");
  other.prepare("attach ? as jobs").run(file);
  await commit("attached", other);
  for (const id of ["first", "linked", "attached"]) expect(await scheduler.job(id)).toBeDefined();
});

it("a first call upgrades an attached file of 2726143, and leaves the main one alone", async () => {
  const file = newFile();
  copyFileSync(fixture("sqlite.db", "2726143"), file);
  const { enqueue, scheduler } = schedulerOn(sqliteStore(file));
  const own = connectionTo(":memory:");
  own.prepare('attach ? as "my jobs"').run(file);
  own.exec("begin immediate");
  await enqueue("first", own);
  own.exec("commit");
  expect(own.prepare("select name from main.sqlite_master").all()).toEqual([]);
  expect(await scheduler.send("first", "go", 1)).toEqual({ isNew: true });
});

it("a caller's connection returns plain rows, whatever its defaults are", async () => {
  const file = newFile();
  const store = sqliteStore(file, { now: () => 5 });
  await schedulerOn(store).enqueue("a");
  const exec = store.database?.within(
    connectionTo(file, { readBigInts: true, returnArrays: true }),
  );
  expect(await exec?.("select created_at from mesh_jobs", [])).toEqual([{ created_at: 5 }]);
});

it("a reloaded module shares the file, warns, and leaves running Jobs alone", async () => {
  const file = newFile();
  const ran: string[] = [];
  let finish = () => {};
  const old = schedulerOn(sqliteStore(file), () => {
    ran.push("old");
    return new Promise<void>((resolve) => {
      finish = resolve;
    });
  });
  await old.scheduler.start({ concurrency: 1 });
  await old.enqueue("slow");
  await expect.poll(() => ran, { timeout: 10_000 }).toEqual(["old"]);
  vi.resetModules();
  const reloaded = await import("../../../src/sqlite.ts");
  const fresh = schedulerOn(reloaded.sqliteStore(file), () => void ran.push("new"));
  const succeeds = (id: string) =>
    expect
      .poll(() => fresh.scheduler.job(id), { timeout: 10_000 })
      .toMatchObject({ status: "succeeded" });
  await fresh.scheduler.start();
  await old.enqueue("second");
  await succeeds("second");
  finish();
  await succeeds("slow");
  await old.scheduler.stop();
  await fresh.enqueue("third");
  await succeeds("third");
  expect(ran).toEqual(["old", "new", "new"]);
  expect(fresh.warnings).toEqual(["sqliteAlreadyOpen"]);
});

it("a lock and a store without a scheduler never share a file", async () => {
  const file = newFile();
  const { enqueue } = schedulerOn(sqliteStore(file));
  const lock = await lockSqlite(file);
  await expect(enqueue("a")).rejects.toMatchObject({ code: "inUse" });
  lock.close();
  await enqueue("a");
  await expect(lockSqlite(file)).rejects.toThrow(/this process already uses/);
  await expect(sqliteStore(file).open()).rejects.toMatchObject({ code: "inUse" });
});

it.each([
  ["as they are", migrationSql()],
  ["with mesh_steps empty", `${migrationSql()} delete from mesh_steps`],
  ["without mesh_steps", `${migrationSql()} drop table mesh_steps`],
  ...[1, 2, 3].map((step) => [
    `at the unrecorded step ${step}`,
    MIGRATIONS.slice(0, step)
      .flatMap(({ statements }) => statements)
      .join(";"),
  ]),
])("the tables of migrationSql() open %s", async (_, sql) => {
  const [file, usual] = [newFile(), newFile()];
  connectionTo(file).exec(sql);
  for (const one of [file, usual]) await schedulerOn(sqliteStore(one)).enqueue("a");
  const schemaOf = (one: string) =>
    connectionTo(one)
      .prepare("select name from sqlite_master union select * from mesh_steps")
      .all();
  expect(schemaOf(file)).toEqual(schemaOf(usual));
});

it("an incomplete schema without a version names what is missing", async () => {
  const file = newFile();
  connectionTo(file).exec(`${migrationSql()} delete from mesh_steps; drop index mesh_jobs_wake`);
  await expect(sqliteStore(file).open()).rejects.toThrow(/help: create mesh_jobs_wake as in/);
});

it("the store opens, waits for a lock and closes under fake timers", async () => {
  const file = newFile();
  const own = connectionTo(file);
  own.exec("begin immediate");
  onLockWait(() => own.exec("commit"));
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const store = sqliteStore(file);
  await store.open();
  expect(await store.pause()).toBeUndefined();
  await store.close();
});

it("a batch of new Jobs that fails in the middle stores none of them", async () => {
  const file = newFile();
  const { scheduler, enqueue } = schedulerOn(sqliteStore(file));
  await enqueue("first");
  connectionTo(file).exec(`create trigger refuse before insert on mesh_jobs
    when json_extract(new.spec, '$.input') = 20 begin select raise(fail, 'refused'); end`);
  const jobs = Array.from({ length: 40 }, (_, input) => ({ work: "a" as const, input }));
  await expect(scheduler.enqueueMany(jobs)).rejects.toThrow("refused");
  expect((await scheduler.jobs()).items).toHaveLength(1);
  await scheduler.enqueueMany(jobs.slice(21));
  expect((await scheduler.counts()).a?.pending).toBe(20);
});
