import { describe, expect, it, onTestFinished } from "vitest";
import { AWAIT_QUEUES } from "../../src/stores/postgres/exchange.ts";
import { flowChangesContract } from "../../test/contracts/flow-changes.ts";
import { lateDefaultsContract } from "../../test/contracts/late-defaults.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { gate } from "../../test/support/started.ts";
import { useContractStores } from "../contract-stores.ts";
import { postgresFixture, serverUrl } from "../postgres-fixture.ts";
import { WAIT } from "./cluster.ts";

const storeAt = useContractStores();

describe.skipIf(!serverUrl)("changed limits", () => {
  for (const contract of [flowChangesContract, lateDefaultsContract]) {
    contract("PostgreSQL", storeAt);
  }

  it("a new window waits for a claim in progress, and converts its starts only once", async () => {
    const { newPool, schema, lockWaiters } = postgresFixture();
    const store = postgresStore(newPool(), { schema, now: () => 0 });
    await store.open();
    onTestFinished(() => store.close());
    const flow = store.flow;
    const save = (perSeconds: number) =>
      flow.saveHandlers([
        { work: "a", limits: JSON.stringify({ rateLimit: { starts: 1, perSeconds } }) },
      ]);
    await save(20);
    const [locked, finished] = [gate(), gate()];
    onTestFinished(finished.open);
    const claim = store.database.transact(async (exec) => {
      await exec(AWAIT_QUEUES, [JSON.stringify([`mesh:${schema}:a`])]);
      locked.open();
      await finished.opened;
      const start = "(work, group_key, expires_at, count) values ('a', '', 19000, 1)";
      await exec(`insert into ${schema}.rate_starts ${start}`, []);
    });
    await locked.opened;
    const saves = [save(5), save(5)];
    await expect.poll(lockWaiters, WAIT).toBe(2);
    finished.open();
    await Promise.all([claim, ...saves]);
    expect(await flow.starts(["a"])).toEqual([
      { queue: "a", groupKey: "", count: 1, expiresAt: 4_000 },
    ]);
  });
});
