import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "@photostructure/sqlite";
import { describe, onTestFinished } from "vitest";
import { sqliteStore } from "../../src/sqlite.ts";
import { jobViewContract } from "../contracts/job-view.ts";
import { releasedQueueContract } from "../contracts/released-queue.ts";
import {
  BASIC_STORES,
  fixture,
  type ReleasedStore,
  releasedBasicContract,
  type TestDatabase,
} from "../contracts/released-store.ts";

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

function storeIn(folder: string): ReleasedStore {
  const create = async (contents: "released" | "empty"): Promise<TestDatabase> => {
    const scratch = mkdtempSync(join(tmpdir(), "mesh-released-"));
    onTestFinished(() => rmSync(scratch, { recursive: true }));
    const file = join(scratch, "store.db");
    if (contents === "released") copyFileSync(fixture("sqlite.db", folder), file);
    return { store: (now) => sqliteStore(file, { now }), schema: async () => schemaOf(file) };
  };
  return { kind: "sqlite", folder, create };
}

describe.each(BASIC_STORES)("the SQLite file of %s", (folder) => {
  const released = storeIn(folder);
  releasedBasicContract(released);
  jobViewContract(released.kind, released.create);
});

describe("the SQLite file of 9348852, with queue data", () => {
  releasedQueueContract(storeIn("9348852"));
});
