import { postgresStore } from "../src/postgres.ts";
import { timingContract } from "../test/contracts/timing.ts";
import { postgresFixture } from "./postgres-fixture.ts";

timingContract("PostgreSQL", (now) => {
  const { newPool, schema } = postgresFixture();
  return postgresStore(newPool(), { schema, now });
});
