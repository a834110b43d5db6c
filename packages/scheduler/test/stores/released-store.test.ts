import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "@photostructure/sqlite";
import { describe, onTestFinished } from "vitest";
import { sqliteStore } from "../../src/sqlite.ts";
import { jobViewContract } from "../contracts/job-view.ts";
import { fixture, releasedStoreContract, type TestDatabase } from "../contracts/released-store.ts";

const SCHEMA = `
  select sql from sqlite_master where sql is not null and name not like 'sqlite_%'
  union all select 'migration ' || step from mesh_steps`;

function schemaOf(file: string) {
  const database = new DatabaseSync(file);
  const rows = database.prepare(SCHEMA).all() as { sql: string }[];
  database.close();
  // SQLite keeps each statement as it was written, and whitespace is not part of the schema.
  return rows.map(({ sql }) => sql.match(/\w+|\S/g)?.join(" ")).sort();
}

describe("a SQLite file written by release e67ec33", () => {
  const create = async (contents: "released" | "empty"): Promise<TestDatabase> => {
    const folder = mkdtempSync(join(tmpdir(), "mesh-released-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, "store.db");
    if (contents === "released") copyFileSync(fixture("sqlite.db"), file);
    return { store: (now) => sqliteStore(file, { now }), schema: async () => schemaOf(file) };
  };
  releasedStoreContract("sqlite", create);
  jobViewContract("sqlite", create);
});
