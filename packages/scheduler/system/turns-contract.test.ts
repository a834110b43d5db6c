import { turnsContract } from "../test/contracts/turns.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

turnsContract("PostgreSQL", (now) => {
  const { newPool, schema } = postgresFixture();
  return postgresStore(newPool(), { schema, now });
});
