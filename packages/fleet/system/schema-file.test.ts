import { createControlPlane } from "@mesh/scheduler/control-plane";
import { internalOf } from "@mesh/scheduler/internal";
import { postgresStore } from "@mesh/scheduler/postgres";
import pg from "pg";
import { it, onTestFinished } from "vitest";
import { migrate } from "../src/db/migrations.ts";
import { addedTo, expectSchemaFile, postgresDefinitions } from "../test/support/schema-file.ts";

const { MESH_TEST_POSTGRES_URL: connectionString } = process.env;

it.skipIf(!connectionString)("schema.sql shows what the fleet adds on PostgreSQL", async () => {
  const pool = new pg.Pool({ connectionString, options: "-c search_path=mesh_server" });
  const store = internalOf(postgresStore(pool, { schema: "mesh_server" }));
  onTestFinished(async () => {
    await store.close();
    await pool.end();
  });
  await store.open();
  const read = () => postgresDefinitions(async (text) => (await pool.query(text)).rows);
  const before = await read();
  await migrate(createControlPlane({ store }).connection);
  await expectSchemaFile("../schema/postgres/schema.sql", addedTo(before, await read()), {
    about: [
      "What the fleet's migrations add on PostgreSQL to the scheduler's tables.",
      "The triggers' functions are in src/db/notification-triggers.ts and src/db/problem-tables.ts.",
    ],
    command: "npm run schema -w @mesh/fleet",
  });
});
