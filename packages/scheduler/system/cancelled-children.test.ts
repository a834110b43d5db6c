import { cancelledChildrenContract } from "../test/contracts/cancelled-children.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

cancelledChildrenContract("PostgreSQL", async () => {
  const { newPool, schema } = postgresFixture();
  const store = postgresStore(newPool(), { schema });
  await store.open();
  return { store, end: () => store.close() };
});
