import { exchangeLaws } from "../../test/contracts/exchange-laws.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { postgresFixture } from "../postgres-fixture.ts";

exchangeLaws(
  "PostgreSQL",
  (now) => {
    const { newPool, schema } = postgresFixture();
    return postgresStore(newPool(), { schema, now });
  },
  40,
);
