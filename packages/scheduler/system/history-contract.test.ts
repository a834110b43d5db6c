import type { StoreAt } from "../test/contracts/flow.ts";
import { historyContract, manyFailuresContract } from "../test/contracts/history.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

const storeAt: StoreAt = (now) => {
  const { newPool, schema } = postgresFixture();
  return postgresStore(newPool(), { schema, now });
};

historyContract("PostgreSQL", storeAt);
manyFailuresContract("PostgreSQL", storeAt);
