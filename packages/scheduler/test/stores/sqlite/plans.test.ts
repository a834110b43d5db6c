import { DatabaseSync } from "@photostructure/sqlite";
import { expect, it } from "vitest";
import { migrationSql, sqliteStore } from "../../../src/sqlite.ts";
import type { Dialect } from "../../../src/stores/sql/builder.ts";
import { flowStatements } from "../../../src/stores/sql/flow-statements.ts";
import { jobStatements } from "../../../src/stores/sql/job-statements.ts";

const dialect = sqliteStore(":memory:").database as Dialect;
const ofJobs = jobStatements(dialect);
const statements = { ...ofJobs, ...ofJobs.data, ...flowStatements(dialect) };

it.each([
  ["claimByPriority", "debounced sorted"],
  ["claimUngrouped", "debounced queue sorted"],
  ["claimInOrder", "debounced ordered"],
  ["groups", "sorted"],
  ["stalledGroups", "ordered"],
  ["handler", "queue sorted"],
  ["promote", "queue"],
  ["countLeases", "leases"],
  ["leases", "leases"],
  ["expiredLeases", "leases"],
  ["waitingHandlers", "queue"],
  ["predecessors", "debounced ordered"],
  ["findByKey", "unique"],
  ["takeEnded", "awaited"],
] as const)("%s reads only the indexes: %s", (name, expected) => {
  const database = new DatabaseSync(":memory:");
  database.exec(migrationSql());
  const text = statements[name].replace(/\bi\."\w+"|\$\d+/g, "?");
  const plan = JSON.stringify(database.prepare(`explain query plan ${text}`).all());
  database.close();
  expect([...new Set(plan.match(/(?<=INDEX mesh_jobs_)\w+/g))].sort().join(" ")).toBe(expected);
});
