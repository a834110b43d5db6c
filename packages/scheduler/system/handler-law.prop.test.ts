import { onStore } from "../test/contracts/handler-law/execute.ts";
import { handlerLaw } from "../test/contracts/handler-law/law.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

const onPostgres = () => {
  const { newPool, schema } = postgresFixture();
  return onStore((now) => postgresStore(newPool(), { schema, now }));
};

handlerLaw("PostgreSQL", onPostgres, 12);
