import { it, onTestFinished } from "vitest";
import { createControlPlane } from "../src/control-plane.ts";
import { sqliteStore } from "../src/sqlite.ts";
import { expectSchemaFile, sqliteDefinitions } from "./support/schema-file.ts";

it("schema.sql shows what the migrations create on SQLite", async () => {
  const scheduler = createControlPlane({ store: sqliteStore(":memory:") });
  await scheduler.open();
  onTestFinished(scheduler.close);
  const definitions = await sqliteDefinitions((text) => scheduler.connection.exec(text, []));
  await expectSchemaFile("../src/stores/sqlite/schema/schema.sql", definitions, {
    about: ["The scheduler's tables on SQLite, after all migrations."],
    command: "npm run schema -w @mesh/scheduler",
  });
});
