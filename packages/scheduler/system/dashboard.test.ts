import { postgresStore } from "../src/postgres.ts";
import { jobListContract, jobListVolumeContract } from "../test/contracts/job-list.ts";
import { largeInputContract } from "../test/contracts/large-inputs.ts";
import { noWorkerContract } from "../test/contracts/no-worker.ts";
import { outageContract, outageVolumeContract } from "../test/contracts/outage.ts";
import { overdueContract } from "../test/contracts/overdue.ts";
import { overviewContract, overviewVolumeContract } from "../test/contracts/overview.ts";
import { queueFilterContract } from "../test/contracts/queue-filters.ts";
import { postgresFixture } from "./postgres-fixture.ts";

for (const contract of [
  overviewContract,
  overviewVolumeContract,
  jobListContract,
  jobListVolumeContract,
  queueFilterContract,
  largeInputContract,
  overdueContract,
  noWorkerContract,
  outageContract,
  outageVolumeContract,
]) {
  contract("PostgreSQL", (now) => {
    const { newPool, schema } = postgresFixture();
    return postgresStore(newPool(), { schema, now });
  });
}
