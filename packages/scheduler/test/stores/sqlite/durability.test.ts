import { copyFileSync, existsSync, readFileSync, renameSync, rmSync, truncateSync } from "node:fs";
import { expect, it, vi } from "vitest";
import { sqliteStore } from "../../support/internal-stores.ts";
import { connectionTo, inOtherProcess, newFile, schedulerOn } from "../../support/sqlite.ts";

vi.setConfig({ testTimeout: 30_000 });

async function withOneJob() {
  const file = newFile();
  const store = sqliteStore(file);
  const made = schedulerOn(store);
  await made.enqueue("before");
  return { file, store, ...made };
}

/** Reading the files releases this process's locks, so the other one believes it is the last. */
function loseLog(file: string): void {
  for (const suffix of ["", "-shm"]) readFileSync(file + suffix);
  inOtherProcess(file);
  expect(existsSync(`${file}-wal`)).toBe(false);
}

it.each([
  ["another process deletes the log", loseLog],
  ["the log is removed", (file: string) => rmSync(`${file}-wal`)],
  ["the log's index is removed", (file: string) => rmSync(`${file}-shm`)],
])("no Job is lost when %s", async (_, harm) => {
  const { file, enqueue, warnings } = await withOneJob();
  harm(file);
  await enqueue("later");
  expect(inOtherProcess(file)).toEqual(["before", "later"]);
  expect(inOtherProcess(file, "pragma integrity_check")).toEqual(["ok"]);
  expect(warnings).toEqual(["sqliteLogDeleted"]);
});

it("recovery keeps what others have written since the log was deleted", async () => {
  const { file, enqueue } = await withOneJob();
  loseLog(file);
  inOtherProcess(file, "create table orders as select 7");
  await enqueue("later");
  expect(inOtherProcess(file, "select * from orders")).toEqual([7]);
  expect(inOtherProcess(file)).toEqual(["before", "later"]);
});

it("a transaction during which the log is deleted is stored once", async () => {
  const { file, store } = await withOneJob();
  let tries = 0;
  await store.database?.transact(async (exec) => {
    await exec("update mesh_jobs set id = id || '+'", []);
    if (++tries === 1) loseLog(file);
  });
  expect(inOtherProcess(file)).toEqual(["before+"]);
});

it("writes are refused until the service closes its connection to a deleted log", async () => {
  const { file, enqueue, commit } = await withOneJob();
  const own = connectionTo(file);
  await commit("first", own);
  loseLog(file);
  own.exec("begin immediate");
  await expect(enqueue("refused", own)).rejects.toMatchObject({ code: "inUse" });
  own.exec("commit");
  await expect(enqueue("refused")).rejects.toThrow(/close your own connections/);
  own.close();
  await enqueue("later");
  expect(inOtherProcess(file)).toEqual(["before", "first", "later"]);
});

it("a connection that is opened between the loss and the recovery is refused too", async () => {
  const { file, enqueue } = await withOneJob();
  loseLog(file);
  const own = connectionTo(file);
  own.exec("create table orders as select 7");
  await expect(enqueue("refused", own)).rejects.toMatchObject({ code: "inUse" });
  own.close();
  await enqueue("later");
  expect(inOtherProcess(file)).toEqual(["before", "later"]);
  expect(inOtherProcess(file, "select * from orders")).toEqual([7]);
});

it("writes are refused while the database is gone or replaced", async () => {
  const { file, enqueue, commit } = await withOneJob();
  const own = connectionTo(file);
  await commit("first", own);
  renameSync(file, `${file}-moved`);
  await expect(enqueue("refused")).rejects.toMatchObject({ code: "damaged" });
  copyFileSync(`${file}-moved`, file);
  await expect(enqueue("refused")).rejects.toMatchObject({ code: "damaged" });
  await expect(enqueue("refused", own)).rejects.toMatchObject({ code: "damaged" });
  renameSync(`${file}-moved`, file);
  await enqueue("later");
  expect(inOtherProcess(file)).toEqual(["before", "first", "later"]);
});

it("a write during which the database is deleted is not acknowledged", async () => {
  const { file, store } = await withOneJob();
  const written = store.database?.transact(async (exec) => {
    await exec("delete from mesh_jobs", []);
    rmSync(file);
  });
  await expect(written).rejects.toMatchObject({ code: "failed" });
});

it("writes are refused after the database is emptied in place", async () => {
  const { file, enqueue } = await withOneJob();
  truncateSync(file);
  await expect(enqueue("refused")).rejects.toMatchObject({ code: "damaged" });
});

it("a store without a warning listener saves a deleted log, and fails", async () => {
  const file = newFile();
  const store = sqliteStore(file);
  await store.open();
  await store.setPause({ since: 1, until: 2 });
  rmSync(`${file}-wal`);
  await expect(store.pause()).rejects.toThrow(/log of .* was deleted/);
  await store.close();
  expect(inOtherProcess(file, "select since from mesh_pauses")).toEqual([1]);
});

it("a new store starts afresh where all files were deleted under an old one", async () => {
  const { file, enqueue, scheduler } = await withOneJob();
  for (const suffix of ["", "-wal", "-shm", "-lock"]) rmSync(file + suffix);
  await schedulerOn(sqliteStore(file)).enqueue("new");
  await expect(enqueue("old")).rejects.toMatchObject({ code: "damaged" });
  await scheduler.stop();
  expect(inOtherProcess(file)).toEqual(["new"]);
});

it.runIf(process.platform === "linux").each([
  ["read", (lock: string) => readFileSync(lock)],
  ["removed", (lock: string) => rmSync(lock)],
])("the lock is taken again after its file is %s", async (_, harm) => {
  const { file, enqueue } = await withOneJob();
  harm(`${file}-lock`);
  await enqueue("later");
  expect(() => inOtherProcess(`${file}-lock`, "begin exclusive")).toThrow(/is locked/);
});

it.runIf(process.platform === "linux")("SQLite's locks are restored after a copy", async () => {
  const { file, enqueue, warnings } = await withOneJob();
  for (const suffix of ["", "-shm"]) copyFileSync(file + suffix, `${file}-copy${suffix}`);
  await enqueue("later");
  expect(inOtherProcess(file)).toEqual(["before", "later"]);
  expect(existsSync(`${file}-wal`)).toBe(true);
  expect(warnings).toEqual(["sqliteLocksReleased"]);
});

it("the database is one file again after a stop", async () => {
  const { file, scheduler } = await withOneJob();
  await scheduler.stop();
  expect(existsSync(`${file}-wal`)).toBe(false);
});
