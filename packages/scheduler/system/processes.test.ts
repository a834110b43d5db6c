import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../src/index.ts";
import { intercept } from "../test/support/intercept.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { waitUntil } from "../test/support/time.ts";

const program = fileURLToPath(new URL("../chaos/process.mjs", import.meta.url));
const url = process.env.MESH_TEST_POSTGRES_URL;
const SCHEDULES = 20;
const MINUTES = 30;
const MAX_ROUNDS = 10;

/** Starts a process that runs schedules and Jobs, and records them in its journal. */
async function startProcess(schema: string, journal: string): Promise<ChildProcess> {
  const place = { kind: "postgres", url, schema };
  const options = { place, journal, seed: 1, leaseSeconds: 30, operators: 0 };
  const child = fork(program, [JSON.stringify(options)]);
  onTestFinished(() => void child.kill("SIGKILL"));
  await once(child, "message");
  return child;
}

it.skipIf(url === undefined)(
  "two processes on one PostgreSQL create each due occurrence once",
  async () => {
    const folder = mkdtempSync(join(tmpdir(), "mesh-processes-"));
    const schema = `processes_${process.pid}`;
    const pool = new pg.Pool({ connectionString: url });
    const store = postgresStore(pool, { schema });
    onTestFinished(async () => {
      await store.close();
      await pool.query(`drop schema ${schema} cascade`);
      await pool.end();
      rmSync(folder, { recursive: true });
    });
    await store.open();
    const journals = ["a", "b"].map((name) => join(folder, name));
    for (const journal of journals) writeFileSync(journal, "");
    const children = await Promise.all(journals.map((journal) => startProcess(schema, journal)));

    const createdAt = store.now() - MINUTES * 60_000;
    const past = createScheduler({ store: intercept(store, { now: () => createdAt }), work: {} });
    let applied = 0;
    const decided = async () => {
      const due = await store.listSchedules({ limit: applied });
      return due.every(({ wakeAt = 0 }) => wakeAt > store.now());
    };
    const hasCreated = (journal: string) => readFileSync(journal, "utf8").includes('"created"');
    // A process that stalls can leave a whole round to the other.
    for (let round = 0; round < MAX_ROUNDS && !journals.every(hasCreated); round += 1) {
      for (let i = 0; i < SCHEDULES; i += 1) {
        const name = `each-${applied++}`;
        const jobTemplate = { work: "work", backoffLimit: 5 };
        // One occurrence a decision, so that both processes get to decide.
        await past.apply({ name, schedule: "* * * * *", missedScheduleLimit: 1, jobTemplate });
      }
      await waitUntil(decided, "the decision of every due occurrence");
    }
    await past.stop();
    for (const child of children) child.send("stop");
    await Promise.all(children.map((child) => once(child, "exit")));

    const created = journals.map((journal) =>
      readFileSync(journal, "utf8")
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line) as { type: string; run: string })
        .flatMap(({ type, run }) => (type === "created" ? [run] : [])),
    );
    const rows = await store.listRuns({ limit: 10_000 });
    const due = rows.map(({ row }) => row.jobId);
    expect(due.length).toBeGreaterThanOrEqual(applied * MINUTES);
    expect(created.flat().sort()).toEqual(due.sort());
    // The test proves nothing if one process was idle.
    for (const own of created) expect(own.length).toBeGreaterThan(0);
  },
);
