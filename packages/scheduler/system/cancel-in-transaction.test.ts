import { describe, onTestFinished } from "vitest";
import { cancelInTransactionContract } from "../test/contracts/cancel-in-transaction.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

describe.skipIf(!serverUrl)("a caller's connection", () => {
  cancelInTransactionContract("PostgreSQL", async () => {
    const { newPool, schema } = postgresFixture();
    const client = await newPool().connect();
    onTestFinished(() => client.release(true));
    const store = postgresStore(newPool(), { schema });
    return { store, transaction: client, send: (text) => client.query(text) };
  });
});
