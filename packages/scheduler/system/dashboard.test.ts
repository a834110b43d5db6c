import { postgresStore } from "../src/postgres.ts";
import { jobListContract, jobListVolumeContract } from "../test/contracts/job-list.ts";
import { outageContract, outageVolumeContract } from "../test/contracts/outage.ts";
import { overviewContract, overviewVolumeContract } from "../test/contracts/overview.ts";
import { postgresFixture } from "./postgres-fixture.ts";

for (const contract of [
  overviewContract,
  overviewVolumeContract,
  jobListContract,
  jobListVolumeContract,
  outageContract,
  outageVolumeContract,
]) {
  contract("PostgreSQL", (now) => {
    const { newPool, schema } = postgresFixture();
    return postgresStore(newPool(), { schema, now });
  });
}
