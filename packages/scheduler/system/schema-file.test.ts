import pg from "pg";
import { it, onTestFinished } from "vitest";
import { migrate } from "../src/postgres.ts";
import { expectSchemaFile, postgresDefinitions } from "../test/support/schema-file.ts";
import { freshDatabase } from "./fresh-database.ts";

it("schema.sql shows what the migrations create on PostgreSQL", async () => {
  const connectionString = await freshDatabase();
  const pool = new pg.Pool({ connectionString, options: "-c search_path=mesh" });
  onTestFinished(() => pool.end());
  await migrate(pool);
  const definitions = await postgresDefinitions(async (text) => (await pool.query(text)).rows);
  await expectSchemaFile("../src/stores/postgres/schema/schema.sql", definitions, {
    about: [
      "The scheduler's tables on PostgreSQL, after all migrations, in the schema `mesh` by default.",
      "The functions and their types are in src/stores/postgres/routines.",
      "The query of job_view is in src/stores/postgres/migrations/004-job-view.ts.",
    ],
    command: "npm run schema -w @mesh/scheduler",
  });
});
