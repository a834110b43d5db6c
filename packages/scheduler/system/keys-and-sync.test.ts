import pg from "pg";
import { expect, it, onTestFinished, vi } from "vitest";
import { hourly, keysContract, owner, syncContract } from "../test/contracts/keys-and-sync.ts";
import { useContractStores } from "./contract-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

const storeAt = useContractStores();

for (const contract of [keysContract, syncContract]) {
  contract("PostgreSQL", storeAt);
}

it("10 000 unchanged schedules take few statements, and no row is written or locked", async () => {
  const { newPool, newScheduler, admin, schema } = postgresFixture();
  const { scheduler } = newScheduler(newPool());
  const list = Array.from({ length: 10_000 }, (_, i) => hourly("digest", `${i}`));
  const versions = `select distinct xmin::text, xmax::text from ${schema}.schedules`;
  await scheduler.sync(list, owner);
  const before = (await admin.query(versions)).rows;
  const query = vi.spyOn(pg.Client.prototype, "query");
  onTestFinished(() => query.mockRestore());
  expect(await scheduler.sync(list, owner)).toMatchObject({ unchanged: 10_000 });
  // The spy also sees periodic reads, and the update of statistics that the first call has started.
  const texts = query.mock.calls.map(([sent]) => JSON.stringify(sent));
  const withoutStatistics = texts.filter((text) => !/analyze |pg_relation_size/.test(text));
  expect(withoutStatistics.filter((text) => text.includes(".schedules"))).toHaveLength(1);
  expect(texts.length).toBeLessThan(100);
  expect((await admin.query(versions)).rows).toEqual(before);
  expect(await scheduler.sync([], owner)).toMatchObject({ removed: 10_000 });
  expect(await scheduler.sync(list, owner)).toMatchObject({ restored: 10_000 });
});
