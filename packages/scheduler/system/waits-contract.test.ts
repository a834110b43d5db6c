import { interruptedJobsContract } from "../test/contracts/interrupted-jobs.ts";
import { journalWritesContract } from "../test/contracts/journal-writes.ts";
import { resumptionContract } from "../test/contracts/resumption.ts";
import { waitsContract } from "../test/contracts/waits.ts";
import { workContracts } from "../test/contracts/work-contracts.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

const storeAt = (now: () => number) => {
  const { newPool, schema } = postgresFixture();
  return postgresStore(newPool(), { schema, now });
};

waitsContract("PostgreSQL", storeAt);
resumptionContract("PostgreSQL", storeAt);
workContracts("PostgreSQL", storeAt);
interruptedJobsContract("PostgreSQL", storeAt);
journalWritesContract("PostgreSQL", storeAt);
