import { expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../src/index.ts";
import { historyContract, manyFailuresContract } from "../test/contracts/history.ts";
import { useContractStores } from "./contract-stores.ts";
import { meteredPostgres } from "./metered-postgres.ts";

const storeAt = useContractStores();

historyContract("PostgreSQL", storeAt);
manyFailuresContract("PostgreSQL", storeAt);

/** The statements for one run of each of 500 schedules, which have all run before. */
async function statementsWith(limits: object): Promise<number> {
  let now = Date.UTC(2026, 9, 23);
  let statements = 0;
  const store = meteredPostgres(() => now, { sent: () => (statements += 1), received() {} });
  const scheduler = createScheduler({ store, work: { a() {} } });
  onTestFinished(() => scheduler.stop());
  const each = { name: "s", everySeconds: 60, jobTemplate: { work: "a" }, ...limits } as const;
  const list = Array.from({ length: 500 }, (_, i) => ({ ...each, key: `k${i}` }));
  await scheduler.sync(list, { owner: "app" });
  for (let round = 0; round < 2; round += 1) {
    now += 60_000;
    statements = 0;
    expect((await scheduler.runDue()).count).toBe(500);
  }
  return statements;
}

it("history limits cost less than half a statement a run", { timeout: 60_000 }, async () => {
  const limited = await statementsWith({
    successfulJobsHistoryLimit: 1,
    failedJobsHistoryLimit: 1,
  });
  expect((limited - (await statementsWith({}))) / 500).toBeLessThan(0.5);
});
