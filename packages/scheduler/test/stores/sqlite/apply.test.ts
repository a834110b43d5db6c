import { DatabaseSync } from "node:sqlite";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../../../src/index.ts";
import { sqliteStore } from "../../../src/sqlite.ts";
import { newFile } from "../../support/sqlite.ts";

it("apply commits and rolls back with the caller's SQLite transaction", async () => {
  const file = newFile();
  const transaction = new DatabaseSync(file, { timeout: 5_000 });
  onTestFinished(() => transaction.close());
  const scheduler = createScheduler({ store: sqliteStore(file, { driver: DatabaseSync }) });
  onTestFinished(() => scheduler.stop());
  for (const [schedule, outcome, end, stored] of [
    ["0 1 * * *", "created", "rollback", []],
    ["0 2 * * *", "created", "commit", ["0 2 * * *"]],
    ["0 3 * * *", "updated", "rollback", ["0 2 * * *"]],
    ["0 4 * * *", "updated", "commit", ["0 4 * * *"]],
  ] as const) {
    transaction.exec("begin immediate");
    const cronJob = { name: "nightly", schedule, jobTemplate: { work: "mail" } };
    expect(await scheduler.apply(cronJob, { transaction })).toMatchObject({ outcome });
    transaction.exec(end);
    expect((await scheduler.schedules()).map(({ spec }) => spec?.schedule)).toEqual(stored);
  }
});
