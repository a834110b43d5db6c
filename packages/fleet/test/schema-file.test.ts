import { createControlPlane } from "@mesh/scheduler/control-plane";
import { sqliteStore } from "@mesh/scheduler/sqlite";
import { it, onTestFinished } from "vitest";
import { migrate } from "../src/db/migrations.ts";
import { addedTo, expectSchemaFile, sqliteDefinitions } from "./support/schema-file.ts";

it("schema.sql shows what the fleet's migrations add on SQLite", async () => {
  const scheduler = createControlPlane({ store: sqliteStore(":memory:") });
  await scheduler.open();
  onTestFinished(scheduler.close);
  const read = () => sqliteDefinitions((text) => scheduler.connection.exec(text, []));
  const before = await read();
  await migrate(scheduler.connection);
  await expectSchemaFile("../schema/sqlite/schema.sql", addedTo(before, await read()), {
    about: ["What the fleet's migrations add on SQLite to the scheduler's tables."],
    command: "npm run schema -w @mesh/fleet",
  });
});
