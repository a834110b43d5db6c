// A SQLite file is migrated only while no process of an older release has it open.

import { existsSync, readFileSync } from "node:fs";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type SchedulerEvent } from "../../src/index.ts";
import { sqliteStore } from "../../src/sqlite.ts";
import { WAIT } from "../../test/support/exchange.ts";
import { connectionTo, newFile } from "../../test/support/sqlite.ts";
import { buildRelease, buildWorkTree, type Release } from "./releases.ts";

const current = await buildWorkTree(["open-store"]);
const lastRelease = await buildRelease("404e81f9", ["file-worker"]);
const releases = [
  ["preview 4", await buildRelease("2726143", ["file-worker"])],
  ["preview 5", await buildRelease("c91b7496", ["file-worker"])],
  ["0.6.0", lastRelease],
] as const;

/** A file on which a process of the release runs the Job `held`, and a new, unopened scheduler. */
async function withWorker(release: Release) {
  const file = newFile();
  const old = release.spawn("file-worker", file);
  await expect.poll(() => existsSync(`${file}-wal`), WAIT).toBe(true);
  const own = connectionTo(file);
  const rows = (sql: string): unknown[] => own.prepare(sql).all();
  const running = "select 1 from mesh_jobs, mesh_workers where status = 'running'";
  await expect.poll(() => rows(running), WAIT).toHaveLength(1);
  const warnings: string[] = [];
  const onEvent = ({ code, message }: SchedulerEvent): void => {
    if (code === "migrationWaiting") warnings.push(message);
  };
  const work = { task: { handler: () => "newer" } };
  const scheduler = createScheduler({ store: sqliteStore(file), work, onEvent });
  onTestFinished(() => scheduler.stop());
  const refusal = {
    code: "inUse",
    reason: expect.stringContaining(`of an older release has it open (process ${old.pid} on `),
    help: expect.stringMatching(/^stop every process of the older release/),
  };
  const schema = () => rows("select sql from sqlite_master union select step from mesh_steps");
  return { file, old, own, scheduler, warnings, refusal, schema };
}

describe.each(releases)("a process of %s", (_, release) => {
  it("delays the migration until it has ended its Job and stopped, and is then refused", async () => {
    const { file, old, scheduler, warnings, schema } = await withWorker(release);
    const before = schema();
    const started = scheduler.start();
    await expect.poll(() => warnings, WAIT).toEqual([expect.stringContaining(`${old.pid} on `)]);
    expect(schema()).toEqual(before);

    expect(await old.kill("SIGTERM")).toBe(0);
    await started;
    expect(await scheduler.job("held")).toMatchObject({ result: "older", attempts: 1 });
    await scheduler.stop();
    const restarted = release.createScheduler({ store: release.sqliteStore(file) });
    await expect(restarted.start()).rejects.toMatchObject({ code: "newer" });
  });

  it("that was killed delays nothing, and its Job runs again", async () => {
    const { old, scheduler, warnings } = await withWorker(release);
    await old.kill("SIGKILL");
    await scheduler.start();
    expect(await scheduler.waitFor("held")).toMatchObject({ result: "newer", attempts: 2 });
    expect(warnings).toEqual([]);
  });
});

it("the migration is refused if the older process does not stop, and changes nothing", async () => {
  const { scheduler, refusal, schema } = await withWorker(lastRelease);
  const before = schema();
  await expect(scheduler.start()).rejects.toMatchObject(refusal);
  expect(schema()).toEqual(before);
});

it("stopping the new scheduler ends its wait", async () => {
  const { old, scheduler, warnings, refusal } = await withWorker(lastRelease);
  const listed = scheduler.jobs().catch((error: unknown) => error);
  await expect.poll(() => warnings, WAIT).toHaveLength(1);
  // If the wait went on, it would succeed after this kill.
  const killing = setTimeout(old.kill, 10_000, "SIGKILL");
  await scheduler.stop();
  clearTimeout(killing);
  expect(await listed).toMatchObject(refusal);
});

it("a first call in a caller's transaction does not migrate beside an older process", async () => {
  const { own, scheduler, refusal, schema } = await withWorker(lastRelease);
  const before = schema();
  own.exec("pragma busy_timeout = 5000; begin immediate");
  const enqueued = scheduler.enqueue({ work: "task" }, { transaction: own });
  await expect(enqueued).rejects.toMatchObject(refusal);
  own.exec("commit");
  expect(schema()).toEqual(before);
});

it("new processes that start together do not wait for each other", async () => {
  const { file, old, own } = await withWorker(lastRelease);
  await old.kill("SIGTERM");
  // Under this lock, all of them have the file open before the first can migrate it.
  own.exec("begin immediate");
  const processes = [1, 2, 3, 4].map(() => current.spawn("open-store", file));
  const hasFileOpen = ({ pid }: { readonly pid: number | undefined }): boolean =>
    readFileSync("/proc/locks", "utf8").includes(` ${pid} `);
  await expect.poll(() => processes.every(hasFileOpen), WAIT).toBe(true);
  own.exec("commit");
  expect(await Promise.all(processes.map(({ exited }) => exited))).toEqual([0, 0, 0, 0]);
});
