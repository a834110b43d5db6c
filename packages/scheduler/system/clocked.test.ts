import pg from "pg";
import { describe, onTestFinished } from "vitest";
import type { StoreAt } from "../test/contracts/flow.ts";
import { groupLimitsContract } from "../test/contracts/group-limits.ts";
import { jobOptionsContract } from "../test/contracts/job-options.ts";
import { limitChangesContract } from "../test/contracts/limit-changes.ts";
import { sharedQueuesContract } from "../test/contracts/shared-queues.ts";
import { ungroupedOrderContract } from "../test/contracts/ungrouped-order.ts";
import { manyHandlersContract, virtualClockContract } from "../test/contracts/virtual-clock.ts";
import { postgresStore } from "../test/support/internal-stores.ts";

const connectionString = process.env.MESH_TEST_POSTGRES_URL;
let serial = 0;

describe.skipIf(connectionString === undefined)("on a virtual clock", () => {
  const postgres: StoreAt = (now) => {
    const pool = new pg.Pool({ connectionString });
    const schema = `clocked_${process.pid}_${++serial}`;
    onTestFinished(async () => {
      await pool.query(`drop schema ${schema} cascade`);
      await pool.end();
    });
    return postgresStore(pool, { schema, now });
  };
  virtualClockContract("PostgreSQL", postgres);
  manyHandlersContract("PostgreSQL", postgres);
  jobOptionsContract("PostgreSQL", postgres);
  sharedQueuesContract("PostgreSQL", postgres);
  limitChangesContract("PostgreSQL", postgres);
  groupLimitsContract("PostgreSQL", postgres);
  ungroupedOrderContract("PostgreSQL", postgres);
});
