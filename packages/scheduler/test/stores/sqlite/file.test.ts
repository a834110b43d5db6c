import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { createScheduler, isStoreError } from "../../../src/index.ts";
import { fixture } from "../../contracts/released-store.ts";
import { claimJobs } from "../../support/claims.ts";
import { sqliteStore } from "../../support/internal-stores.ts";
import { connectionTo, linkTo, onLockWait } from "../../support/sqlite.ts";
import { waitUntil } from "../../support/time.ts";

const folder = mkdtempSync(join(tmpdir(), "mesh-scheduler-"));
afterAll(() => rmSync(folder, { recursive: true }));
const newFile = (): string => join(mkdtempSync(join(folder, "file-")), "jobs.db");

const open = async (file: string): Promise<void> => {
  const scheduler = createScheduler({ store: sqliteStore(file), work: { a: () => undefined } });
  onTestFinished(() => scheduler.stop());
  await scheduler.start();
  await scheduler.enqueue({ work: "a" });
};

const failure = async (file: string): Promise<string> => {
  const error = await open(file).catch((reason: unknown) => reason);
  expect(isStoreError(error)).toBe(true);
  return String(error);
};

const tablesOf = (file: string): unknown[] => {
  const own = new DatabaseSync(file);
  const rows = own.prepare("select name from sqlite_master where type = 'table'").all();
  own.close();
  return (rows as { name: string }[]).map(({ name }) => name).filter((name) => /^mesh/.test(name));
};

it("the file is refused while an earlier release has it, until that is dead", async () => {
  const file = newFile();
  const hold = `const guard = new (require("node:sqlite").DatabaseSync)(process.argv[1]);
    guard.exec("pragma locking_mode = exclusive; begin exclusive");
    console.log("locked");
    setTimeout(() => {}, 20_000);`;
  const other = spawn(process.execPath, ["-e", hold, `${file}-lock`], { cwd: import.meta.dirname });
  onTestFinished(() => void other.kill("SIGKILL"));
  await once(other.stdout, "data");
  expect(await failure(file)).toMatch(/another process uses .* exclusively\nhelp: stop that/);
  writeFileSync(file, "");
  expect(await failure(linkTo(file))).toMatch(/another process uses/);
  other.kill("SIGKILL");
  await once(other, "exit");
  await open(file);
});

it("a file of a newer release is refused, and left as it is", async () => {
  const file = newFile();
  const store = sqliteStore(file);
  await store.open();
  await store.close();
  const own = new DatabaseSync(file);
  own.exec("insert into mesh_steps values (1000)");
  own.close();
  expect(await failure(file)).toMatch(/written by a newer release .*\nhelp: install that release/);
});

it("a migration that fails halfway leaves nothing behind, and works once that is fixed", async () => {
  const file = newFile();
  const own = new DatabaseSync(file);
  own.exec("create table mesh_ledger (mine int)");
  expect(await failure(file)).toMatch(/mesh_ledger already exists\nhelp: .* nothing was changed/);
  expect(tablesOf(file)).toEqual(["mesh_ledger"]);
  own.exec("drop table mesh_ledger");
  own.close();
  await open(file);
  expect(tablesOf(file)).toContain("mesh_jobs");
});

it("an unusable path or file is refused with help", async () => {
  expect(await failure(join(folder, "none", "jobs.db"))).toMatch(/help: create its directory/);
  const text = newFile();
  writeFileSync(text, "just some text, and long enough to be read as a header".repeat(100));
  expect(await failure(text)).toMatch(/help: choose another file/);
});

it("the Jobs of a process that died are reclaimed as soon as the file is opened again", async () => {
  const file = newFile();
  const store = sqliteStore(file);
  const before = createScheduler({ store });
  const { id } = await before.enqueue({ work: "a" });
  const request = { works: ["a"], worker: "dead", limit: 1, leaseMs: 3_600_000 };
  expect(await claimJobs(store, request)).toHaveLength(1);
  await before.stop();
  const after = createScheduler({ store, work: { a: () => undefined } });
  onTestFinished(() => after.stop());
  await after.start();
  await waitUntil(async () => (await after.job(id))?.status === "succeeded");
});

it("a write that waits for the caller's transaction does not block the event loop", async () => {
  const file = newFile();
  const store = sqliteStore(file);
  const scheduler = createScheduler({ store });
  onTestFinished(() => scheduler.stop());
  await scheduler.schedules();
  const own = connectionTo(file);
  own.exec("begin immediate");
  onLockWait(() => own.exec("commit"));
  expect(await scheduler.enqueue({ work: "a" })).toMatchObject({ isNew: true });
  // SQLite's own wait is synchronous.
  const rows = await store.database?.transact((exec) =>
    exec("select * from pragma_busy_timeout", []),
  );
  expect(rows?.[0]?.timeout).toBe(0);
});

it("a run that failed before the ledger recorded failures is found after an upgrade", async () => {
  const folder = mkdtempSync(join(tmpdir(), "mesh-upgrade-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "jobs.db");
  copyFileSync(fixture("sqlite.db"), file);
  const own = new DatabaseSync(file);
  own.exec(`drop index mesh_ledger_trouble; alter table mesh_pauses drop column began_at;
    update mesh_jobs set status = 'failed' where id = 'allow-202603020900';
    update mesh_ledger set final_status = null; delete from mesh_steps where step = 3`);
  own.close();
  const after = createScheduler({ store: sqliteStore(file) });
  onTestFinished(() => after.stop());
  const failed = await after.runs({ schedule: "allow", only: ["failed"] });
  expect(failed).toMatchObject([{ jobId: "allow-202603020900" }]);
});
