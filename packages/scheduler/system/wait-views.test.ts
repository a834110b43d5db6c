import { postgresStore } from "../src/postgres.ts";
import { waitViewsContract } from "../test/contracts/wait-views.ts";
import { postgresFixture } from "./postgres-fixture.ts";

waitViewsContract("PostgreSQL", (now) => {
  const { newPool, schema } = postgresFixture();
  return postgresStore(newPool(), { schema, now });
});
