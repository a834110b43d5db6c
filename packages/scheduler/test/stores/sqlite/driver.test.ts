import { DatabaseSync } from "node:sqlite";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../../../src/index.ts";
import { sqliteStore } from "../../../src/sqlite.ts";

/** Like better-sqlite3, it refuses to read rows from a statement that has no columns. */
class StrictDriver extends DatabaseSync {
  override prepare(text: string) {
    const statement = super.prepare(text);
    if (statement.columns().length > 0) return statement;
    return Object.assign(statement, { all: () => expect.fail(`no rows come from: ${text}`) });
  }
}

it("a run is deleted after its retention without reading rows from a write", async () => {
  let now = Date.parse("2027-03-01T11:59Z");
  const store = sqliteStore(":memory:", { driver: StrictDriver, now: () => now });
  const scheduler = createScheduler({ store, work: { mail() {} } });
  onTestFinished(() => scheduler.stop());
  await scheduler.apply({ name: "s", schedule: "0 12 1 3 *", jobTemplate: { work: "mail" } });
  now += 60_000;
  expect(await scheduler.runDue()).toMatchObject({ count: 1 });
  now += 8 * 86_400_000;
  await scheduler.runDue();
  expect((await scheduler.jobs()).items).toEqual([]);
  expect(await scheduler.runs()).toMatchObject([{ status: "succeeded" }]);
});
