import { describe } from "vitest";
import { postgresStore } from "../../src/postgres.ts";
import { flowChangesContract } from "../../test/contracts/flow-changes.ts";
import { postgresFixture, serverUrl } from "../postgres-fixture.ts";

describe.skipIf(!serverUrl)("changed limits", () => {
  flowChangesContract("PostgreSQL", (now) => {
    const { newPool, schema } = postgresFixture();
    return postgresStore(newPool(), { schema, now });
  });
});
