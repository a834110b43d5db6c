import { expect, onTestFinished } from "vitest";
import { createScheduler, type HandlerContext } from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { databaseOf } from "../support/internal-stores.ts";

/** Checks that deleting all Jobs under a worker also deletes the children of a waiting parent. */
export async function expectNoChildLeft(store: InternalStore): Promise<void> {
  async function order({ children, receive }: HandlerContext): Promise<void> {
    await children("parts", [{ work: "part" }, { work: "part" }]);
    await receive("approval", { timeoutSeconds: 3_600 });
  }
  const work = { order: { handler: order }, part: { handler() {} } };
  const scheduler = createScheduler({ store, work, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  await scheduler.enqueue({ work: "order", id: "order" });
  await scheduler.runDue();
  await scheduler.start();
  const { exec, table } = databaseOf(store);
  const jobs = table("jobs");
  expect(await exec(`select id from ${jobs} where status = 'succeeded'`, [])).toHaveLength(2);
  // SQLite visits rows by rowid, and the children must come before their parent.
  if (jobs === "mesh_jobs") await exec("update mesh_jobs set rowid = 1000 where id = 'order'", []);
  await exec(`delete from ${jobs}`, []);
  expect(await exec(`select id from ${jobs}`, [])).toEqual([]);
}
