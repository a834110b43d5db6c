import { randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { freshDatabase } from "../fresh-database.ts";
import { buildReleases, type Release } from "./releases.ts";

const { previous, current, scratch } = await buildReleases();
const WAIT = { timeout: 90_000, interval: 100 };

/** A database of e67ec33, and the processes on it. */
async function deployment() {
  const url = await freshDatabase();
  const pool = new pg.Pool({ connectionString: url });
  onTestFinished(() => pool.end());
  const client = previous.createScheduler({ store: previous.postgresStore(pool) });
  onTestFinished(() => client.stop());
  const logFile = join(scratch, randomUUID());
  writeFileSync(logFile, "");
  const logged = (event: string) =>
    [...readFileSync(logFile, "utf8").matchAll(new RegExp(`^${event} (.*) (.*)\n`, "gm"))].map(
      ([, id = "", by = ""]) => ({ id, by }),
    );
  const waitFor = (event: string, by: string, id = "-") =>
    expect.poll(() => logged(event), WAIT).toContainEqual({ id, by });
  const count = async (condition: string): Promise<number> =>
    (await pool.query(`select count(*)::int from mesh.jobs where ${condition}`)).rows[0].count;
  const backlog: string[] = [];
  const services = new Map<string, ReturnType<Release["spawn"]>>();
  return {
    url,
    pool,
    client,
    count,
    waitFor,
    async addBacklog(size: number) {
      const ids = Array.from({ length: size }, (_, i) => `backlog-${backlog.length + i}`);
      backlog.push(...ids);
      await Promise.all(ids.map((id) => client.enqueue({ id, work: "short" })));
    },
    async start(release: Release, name: string) {
      services.set(name, release.spawn("service", url, logFile, name));
      await waitFor("started", name);
    },
    async kill(name: string) {
      expect(await services.get(name)?.kill("SIGKILL")).toBe("SIGKILL");
      services.delete(name);
    },
    /** Drains the queue and checks that no Job is lost. Returns who ran each Job, in order. */
    async finish() {
      for (const service of services.values()) void service.kill("SIGUSR2");
      for (const name of services.keys()) await waitFor("idle", name);
      const unfinished =
        "status in ('pending', 'running') or coalesce(due_at, lease_expires_at) is not null";
      await expect.poll(() => count(unfinished), WAIT).toBe(0);
      for (const service of services.values()) expect(await service.kill("SIGTERM")).toBe(0);
      expect(logged("problem")).toEqual([]);

      const runs = new Map<string, string[]>();
      for (const { id, by } of logged("ran")) runs.set(id, [...(runs.get(id) ?? []), by]);
      const { rows } = await pool.query(
        "select id, status from mesh.jobs where namespace = 'default'",
      );
      const statuses = new Map(rows.map(({ id, status }) => [id, status]));
      const isDone = (id: string) =>
        statuses.get(id) === "succeeded"
          ? runs.has(id)
          : statuses.get(id) === "cancelled" && id.endsWith("-cancel");
      const accepted = [...backlog, ...logged("enqueued").map(({ id }) => id)];
      expect(accepted.filter((id) => !isDone(id))).toEqual([]);
      return [...runs].map(([id, by]) => ({ id, by }));
    },
  };
}

it("every Job runs once while e67ec33 works through the migration and beside new workers", async () => {
  const { pool, client, start, addBacklog, count, waitFor, finish } = await deployment();
  await addBacklog(6_000);
  await start(previous, "old");
  await Promise.all([start(current, "new1"), start(current, "new2"), addBacklog(4_000)]);

  // Reservations last only milliseconds, so a trigger counts them.
  await pool.query(`create sequence reservations;
    create function count_reservation() returns trigger language plpgsql
      as $$ begin perform nextval('reservations'); return null; end $$;
    create trigger count_reservation after update on mesh.jobs for each row
      when (new.reserved_until is not null) execute function count_reservation()`);
  const reservationsAfterMoreJobs = async () => {
    if ((await count("status = 'pending'")) < 3_000) await addBacklog(3_000);
    return Number((await pool.query("select last_value from reservations")).rows[0].last_value);
  };
  await expect.poll(reservationsAfterMoreJobs, WAIT).toBeGreaterThan(3_000);

  // Each release cancels a Job that the other is running, and that would otherwise take an hour.
  const newClient = current.createScheduler({ store: current.postgresStore(pool) });
  onTestFinished(() => newClient.stop());
  for (const [caller, worker] of [
    [client, "new1"],
    [newClient, "old"],
  ] as const) {
    const { id } = await caller.enqueue({ work: `only-${worker}`, input: 3_600_000 });
    await waitFor("ran", worker, id);
    await caller.cancel(id);
  }

  const runs = await finish();
  expect(runs.filter(({ by }) => by.length > 1)).toEqual([]);
  expect((await pool.query("select id from mesh.job_view where attempts > 1")).rows).toEqual([]);
  const workers = runs.filter(({ id }) => id.startsWith("backlog")).flatMap(({ by }) => by);
  expect(new Set(workers)).toEqual(new Set(["old", "new1", "new2"]));
});

it("a running Job keeps its lease while 400 000 Jobs are migrated", async () => {
  const { url, pool, client, start, waitFor, finish } = await deployment();
  await client.enqueue({ id: "original", work: "idle" });
  await client.cancel("original");
  await pool.query(`insert into mesh.jobs
      (namespace, id, version, work, status, spec, created_at, history)
    select 'tenant-' || n, id, version, work, status, spec, created_at, history
    from mesh.jobs, generate_series(1, 400000) n;
    analyze mesh.jobs`);
  await start(previous, "old");
  await client.enqueue({ id: "running", work: "long", input: 3_600_000 });
  await waitFor("ran", "old", "running");

  expect(await current.spawn("open-store", url).exited).toBe(0);
  await client.cancel("running");
  expect((await finish()).filter(({ by }) => by.length > 1)).toEqual([]);
  expect((await pool.query("select id from mesh.job_view where attempts > 1")).rows).toEqual([]);
});

it("e67ec33 restarts on the migrated schema, and only Jobs of killed processes repeat", async () => {
  const { start, kill, addBacklog, finish } = await deployment();
  await start(previous, "killed1");
  await Promise.all([start(current, "new"), addBacklog(3_000)]);
  await kill("killed1");
  await Promise.all([start(previous, "killed2"), start(current, "killed3"), addBacklog(3_000)]);
  await kill("killed2");
  await kill("killed3");
  await Promise.all([start(previous, "old"), addBacklog(3_000)]);

  const repeated = (await finish()).filter(({ by }) => by.length > 1);
  expect(repeated).not.toEqual([]);
  const survived = (name: string) => !name.startsWith("killed");
  expect(repeated.filter(({ by }) => by.slice(0, -1).some(survived))).toEqual([]);
});

it("after a rollback, e67ec33 finishes the Jobs of a killed new worker", async () => {
  const { client, start, kill, addBacklog, waitFor, finish } = await deployment();
  await addBacklog(3_000);
  await client.enqueue({ id: "leased", work: "long", input: 3_000 });
  await start(current, "killed");
  await waitFor("ran", "killed", "leased");
  await kill("killed");
  await start(previous, "old");

  const repeated = (await finish()).filter(({ by }) => by.length > 1);
  expect(new Set(repeated.map(({ by }) => by.join()))).toEqual(new Set(["killed,old"]));
});
