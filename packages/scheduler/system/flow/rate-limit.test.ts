import { burstContract, rateLimitContract } from "../../test/contracts/rate-limit.ts";
import { refusedJobsContract } from "../../test/contracts/refused-jobs.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { postgresFixture } from "../postgres-fixture.ts";

function storeAt(now: () => number) {
  const { newPool, schema } = postgresFixture();
  return postgresStore(newPool(), { schema, now });
}

rateLimitContract("PostgreSQL", storeAt);
refusedJobsContract("PostgreSQL", storeAt);

burstContract("PostgreSQL", () => {
  const { newPool, schema } = postgresFixture();
  return () => postgresStore(newPool(), { schema });
});
