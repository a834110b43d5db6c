import { postgresStore } from "../src/postgres.ts";
import { jobListContract } from "../test/contracts/job-list.ts";
import { overviewContract } from "../test/contracts/overview.ts";
import { postgresFixture } from "./postgres-fixture.ts";

for (const contract of [overviewContract, jobListContract]) {
  contract("PostgreSQL", (now) => {
    const { newPool, schema } = postgresFixture();
    return postgresStore(newPool(), { schema, now });
  });
}
