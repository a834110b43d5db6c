import { postgresStore } from "../../src/postgres.ts";
import { burstContract, rateLimitContract } from "../../test/contracts/rate-limit.ts";
import { postgresFixture } from "../postgres-fixture.ts";

rateLimitContract("PostgreSQL", (now) => {
  const { newPool, schema } = postgresFixture();
  return postgresStore(newPool(), { schema, now });
});

burstContract("PostgreSQL", () => {
  const { newPool, schema } = postgresFixture();
  return () => postgresStore(newPool(), { schema });
});
