import { postgresStore } from "../src/postgres.ts";
import { waitsContract } from "../test/contracts/waits.ts";
import { postgresFixture } from "./postgres-fixture.ts";

waitsContract("PostgreSQL", (now) => {
  const { newPool, schema } = postgresFixture();
  return postgresStore(newPool(), { schema, now });
});
