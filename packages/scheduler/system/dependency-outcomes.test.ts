import { postgresStore } from "../src/postgres.ts";
import { dependenciesContract } from "../test/contracts/dependencies.ts";
import { postgresFixture } from "./postgres-fixture.ts";

dependenciesContract("PostgreSQL", (now) => {
  const { newPool, schema } = postgresFixture();
  return postgresStore(newPool(), { schema, now });
});
