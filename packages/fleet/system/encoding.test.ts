import type { SqlStore } from "@mesh/scheduler/internal";
import { postgresStore } from "@mesh/scheduler/postgres";
import pg from "pg";
import { describe, expect, it, onTestFinished } from "vitest";
import { startServer } from "../src/index.ts";
import { fixture } from "../test/fixtures/unpack.ts";
import { createVirtualClock, hostOf, IMAGE, NOON, startBench } from "../test/support/harness.ts";

const url = process.env.MESH_TEST_POSTGRES_URL;

async function latin1Database(): Promise<{ databaseUrl: string; pool: pg.Pool }> {
  const name = `encoding_${process.pid}`;
  const admin = new pg.Client({ connectionString: url });
  await admin.connect();
  await admin.query(`create database ${name} encoding 'LATIN1' locale 'C' template template0`);
  const databaseUrl = Object.assign(new URL(url as string), { pathname: name }).href;
  const pool = new pg.Pool({ connectionString: databaseUrl });
  onTestFinished(async () => {
    await pool.end();
    await admin.query(`drop database ${name}`);
    await admin.end();
  });
  return { databaseUrl, pool };
}

describe.runIf(url)("a LATIN1 database", () => {
  it("is refused by a server while it is empty, and stays empty", async () => {
    const { databaseUrl, pool } = await latin1Database();
    const start = startServer({ databaseUrl, dev: true, port: 0, log: "silent" });
    await expect(start).rejects.toMatchObject({
      code: "database.unusable",
      message: expect.stringContaining("has the encoding LATIN1, but Mesh needs UTF8"),
    });
    expect((await pool.query("select from pg_namespace where nspname ~ 'mesh'")).rowCount).toBe(0);
  });

  it("with tables opens, and a report that it cannot store fails only its Job", async () => {
    const { pool } = await latin1Database();
    const dump = fixture("6ccc9d0e", "postgres.sql")
      .toString()
      .replaceAll(/\P{ASCII}/gu, "x");
    await pool.query(`${dump}; reset all`);
    const clock = createVirtualClock(NOON);
    const store = postgresStore(pool, { schema: "mesh_server", now: clock.now });
    const bench = await startBench({ clock, watch: () => store as SqlStore });
    const host = hostOf(bench, "latin", { latin: "yes" });
    await host.join();
    const placement = [{ key: "latin", operator: "equals", value: "yes" }] as const;
    const job = { kind: "Job", image: IMAGE, backoffLimit: 3, placement } as const;
    for (const name of ["odd", "plain"]) await bench.mesh.createJob("default", { ...job, name });
    await bench.settle();
    const tasks = await host.tasks();
    const idOf = (name: string) => String(tasks.find(({ jobName }) => jobName === name)?.taskId);
    const failed = { status: "failed", reason: "outOfMemory", message: "→" } as const;
    await host.send(
      { id: "1", kind: "task", at: NOON, taskId: idOf("odd"), report: failed },
      {
        id: "2",
        kind: "task",
        at: NOON,
        taskId: idOf("plain"),
        report: { status: "stopped", exitCode: 0 },
      },
    );
    const { rows } = await pool.query(`select status, last_error from mesh_server.job_view
      where id in ('odd', 'plain') order by id`);
    expect(rows).toEqual([
      { status: "failed", last_error: expect.stringMatching(/cannot store .*"LATIN1"/) },
      { status: "succeeded", last_error: null },
    ]);
  });
});
