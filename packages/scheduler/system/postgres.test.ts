import pg from "pg";
import { migrate } from "../src/postgres.ts";
import { adapterContract } from "../test/contracts/adapters.ts";
import { assignmentContract } from "../test/contracts/assignments.ts";
import { attentionContract } from "../test/contracts/attention.ts";
import { enqueueManyContract, enqueueManyVolumeContract } from "../test/contracts/enqueue-many.ts";
import { handlerContract, handlerVolumeContract } from "../test/contracts/handlers.ts";
import { jobContract, type StoreUnderTest } from "../test/contracts/jobs.ts";
import { manageContract, manageVolumeContract } from "../test/contracts/manage.ts";
import { phaseContract } from "../test/contracts/phases.ts";
import { prefetchContract } from "../test/contracts/prefetch.ts";
import { scheduleContract } from "../test/contracts/schedules.ts";
import { stoppingJobsContract } from "../test/contracts/stopping-jobs.ts";
import { databaseCopier } from "../test/support/database-copies.ts";
import { postgresStore } from "../test/support/internal-stores.ts";

const copyDatabase = databaseCopier((pool) => migrate(pool));

const make = async (): Promise<StoreUnderTest> => {
  const { url, release } = await copyDatabase();
  const pool = new pg.Pool({ connectionString: url });
  const store = postgresStore(pool);
  await store.open();
  return {
    store,
    async transact(end, work) {
      const client = await pool.connect();
      try {
        await client.query("begin");
        await work(client);
        await client.query(end);
      } finally {
        // A failed test may have left its transaction open.
        client.release(true);
      }
    },
    async end() {
      await store.close();
      await pool.end();
      release();
    },
  };
};

jobContract("PostgreSQL", make);
manageContract("PostgreSQL", make);
stoppingJobsContract("PostgreSQL", make);
manageVolumeContract("PostgreSQL", make);
assignmentContract("PostgreSQL", make);
phaseContract("PostgreSQL", make);
handlerContract("PostgreSQL", make);
adapterContract("PostgreSQL", make);
handlerVolumeContract("PostgreSQL", make);
attentionContract("PostgreSQL", make);
scheduleContract("PostgreSQL", make);
enqueueManyContract("PostgreSQL", make);
enqueueManyVolumeContract("PostgreSQL", make);
prefetchContract("PostgreSQL", make);
