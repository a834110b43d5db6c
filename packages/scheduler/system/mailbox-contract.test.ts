import { expect, it, onTestFinished } from "vitest";
import type { StoreAt } from "../test/contracts/flow.ts";
import { checkBytesOfChildren, mailboxContract, worldOf } from "../test/contracts/mailbox.ts";
import { START } from "../test/support/exchange.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { keyedMessagesContract } from "../test/workflows/keyed-messages.ts";
import { useContractStores } from "./contract-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

const newStore = useContractStores();

mailboxContract("PostgreSQL", newStore);
keyedMessagesContract("PostgreSQL", newStore);

it("what a parent reads from PostgreSQL does not grow with its children's attempts", async () => {
  let bytes = 0;
  const storeAt: StoreAt = (now) => {
    const { newPool, schema } = postgresFixture();
    const pool = newPool().on("connect", (client) => {
      const { stream } = Reflect.get(client, "connection");
      stream.on("data", ({ length }) => {
        bytes += length;
      });
    });
    return postgresStore(pool, { schema, now });
  };
  await checkBytesOfChildren(storeAt, () => bytes);
});

it("a send in an open transaction blocks no worker, and is reported after the end", async () => {
  const { newPool, schema, admin } = postgresFixture();
  const { scheduler, setDeadline, run, problems } = await worldOf(
    (now) => postgresStore(newPool(), { schema, now }),
    () => {},
  );
  await setDeadline("offer", START);
  const transaction = await admin.connect();
  onTestFinished(() => transaction.release(true));
  await transaction.query("begin");
  const sent = await scheduler.send("p", "offer", 1, { transaction });
  expect(sent).toStrictEqual({ isNew: true, isLate: true });
  expect((await run())?.status).toBe("succeeded");
  expect(problems()).toEqual([]);
  await transaction.query("commit");
  expect((await run())?.unreadMessages).toHaveLength(1);
  expect(problems()).toMatchObject([{ code: "unreadMessages" }]);
});
