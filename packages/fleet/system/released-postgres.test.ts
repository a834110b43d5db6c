import { postgresStore } from "@mesh/scheduler/postgres";
import pg from "pg";
import { describe, onTestFinished } from "vitest";
import { fixture, recordingOf } from "../test/fixtures/unpack.ts";
import { releasedDataContract } from "../test/support/released-data-contract.ts";

const { MESH_TEST_POSTGRES_URL: connectionString } = process.env;
const releases = ["e67ec33", "9348852", "2726143"] as const;

describe.skipIf(!connectionString).each(releases)("a PostgreSQL dump of release %s", (release) => {
  releasedDataContract(recordingOf(release, "postgres"), async (now) => {
    const schema = `released_${process.pid}`;
    const pool = new pg.Pool({ connectionString, max: 5 });
    onTestFinished(async () => {
      await pool.query(`drop schema if exists ${schema} cascade`);
      await pool.end();
    });
    const dump = fixture(release, "postgres.sql").toString();
    await pool.query(`${dump.replaceAll("mesh_server", schema)}; reset all`);
    return postgresStore(pool, { schema, now });
  });
});
