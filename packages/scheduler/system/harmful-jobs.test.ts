import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import pg from "pg";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { freshDatabase } from "./fresh-database.ts";

const POLL = { timeout: 90_000, interval: 200 };

async function service() {
  const url = await freshDatabase();
  const pool = new pg.Pool({ connectionString: url });
  const web = createScheduler({ store: postgresStore(pool) });
  const workers = new Set<ChildProcess>();
  const messages: unknown[] = [];
  /** Starts a worker, and another one whenever it dies. */
  const supervise = (): ChildProcess => {
    const worker = fork(new URL("harmful-worker.mjs", import.meta.url), [url], { execArgv: [] });
    workers.add(worker);
    worker.on("message", (message) => messages.push(message));
    return worker.on("exit", () => workers.delete(worker) && supervise());
  };
  onTestFinished(async () => {
    for (const worker of workers) worker.kill("SIGKILL");
    workers.clear();
    await web.stop();
    await pool.end();
  });
  const statuses = (ids: string[]) =>
    Promise.all(ids.map(async (id) => (await web.job(id))?.status));
  return { web, supervise, statuses, messages };
}

describe.skipIf(process.env.MESH_TEST_POSTGRES_URL === undefined)("in real processes", () => {
  it.each([0, 100])("a Job that kills its worker after %i ms fails alone", async (input) => {
    const { web, supervise, statuses } = await service();
    const failurePolicy = { rules: [], maxIgnored: 4 };
    const healthy = ["a", "b", "c", "d", "e"];
    await web.enqueue({ work: "crash", id: "poison", input, failurePolicy });
    for (const id of healthy) await web.enqueue({ work: "healthy", id, failurePolicy });
    supervise();
    const expected = ["failed", ...healthy.map(() => "succeeded")];
    await expect.poll(() => statuses(["poison", ...healthy]), POLL).toEqual(expected);
    expect((await web.job("poison"))?.message).toContain("the process died");
  });

  it("a Job that never yields freezes two of four workers, and fails alone", async () => {
    const { web, supervise, statuses, messages } = await service();
    const ids = ["endless", "a", "b", "c"];
    await web.enqueueMany(
      ids.map((id, i) => ({ id, work: i === 0 ? "freeze" : "healthy", attemptDeadlineSeconds: 1 })),
    );
    for (let i = 0; i < 4; i += 1) supervise();
    await expect.poll(() => statuses(ids), POLL).toEqual(["failed", ...Array(3).fill("succeeded")]);
    await web.enqueue({ work: "healthy", id: "later" });
    await expect.poll(() => statuses(["later"]), POLL).toEqual(["succeeded"]);
    expect(messages.length).toBeLessThanOrEqual(2);
  });

  it.each(["with", "without"])("a handler %s a signal may block past its lease", async (input) => {
    const { web, supervise, statuses, messages } = await service();
    await web.enqueue({ work: "block", id: "a", input });
    await once(supervise(), "message");
    supervise();
    await expect.poll(() => statuses(["a"]), POLL).toEqual(["succeeded"]);
    expect(messages.length).toBeLessThanOrEqual(3);
  });
});
