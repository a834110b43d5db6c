import pg from "pg";
import { describe, onTestFinished } from "vitest";
import { computedTimesContract } from "../test/contracts/computed-times.ts";
import type { StoreAt } from "../test/contracts/flow.ts";
import { nextDueContract } from "../test/contracts/next-due.ts";
import { postgresStore } from "../test/support/internal-stores.ts";

const connectionString = process.env.MESH_TEST_POSTGRES_URL;
let serial = 0;

describe.skipIf(connectionString === undefined)("on a virtual clock", () => {
  const postgres: StoreAt = (now) => {
    const pool = new pg.Pool({ connectionString, max: 4 });
    const schema = `times_${process.pid}_${++serial}`;
    onTestFinished(async () => {
      await pool.query(`drop schema ${schema} cascade`);
      await pool.end();
    });
    return postgresStore(pool, { schema, now });
  };
  computedTimesContract("PostgreSQL", postgres);
  nextDueContract("PostgreSQL", postgres);
});
