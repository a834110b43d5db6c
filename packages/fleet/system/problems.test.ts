import { createControlPlane } from "@mesh/scheduler/control-plane";
import { internalOf } from "@mesh/scheduler/internal";
import { postgresStore } from "@mesh/scheduler/postgres";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { migrate } from "../src/db/migrations.ts";
import { noteProblems } from "../src/notifications/problems.ts";
import { createVirtualClock, IMAGE, MINUTE, NOON, startBench } from "../test/support/harness.ts";
import { openInbox } from "../test/support/receiver.ts";

const { MESH_TEST_POSTGRES_URL: connectionString } = process.env;

it.skipIf(!connectionString)("servers that find a problem together notify of it once", async () => {
  const inbox = await openInbox();
  const clock = createVirtualClock(NOON);
  const options = { file: "shared", clock, notify: [{ url: inbox.url, headers: {} }] };
  const servers = [await startBench(options), await startBench(options)] as const;
  await servers[0].mesh.createJob("default", { kind: "Job", name: "once", image: IMAGE });
  for (let round = 0; round < 3; round += 1) {
    clock.pass(2 * MINUTE);
    await Promise.all(servers.map(({ fleet }) => noteProblems(fleet)));
    await Promise.all(servers.map(({ settle }) => settle()));
  }
  expect(inbox.got).toMatchObject([{ type: "waiting", run: "once", more: 0 }]);
});

it.skipIf(!connectionString)("a migration may outlast the pool's timeouts", async () => {
  const schema = `slow_migration_${process.pid}`;
  const pool = new pg.Pool({ connectionString, query_timeout: 3_000 });
  const store = internalOf(postgresStore(pool, { schema }));
  onTestFinished(async () => {
    await store.close();
    await pool.query(`drop schema ${schema} cascade`);
    await pool.end();
  });
  await store.open();
  await pool.query(`create table ${schema}.fleet_steps (
    step int primary key check (step > 1 or pg_sleep(3.5)::text = ''))`);
  await migrate(createControlPlane({ store }).connection);
  expect((await pool.query(`select * from ${schema}.open_problems`)).rows).toEqual([]);
});
