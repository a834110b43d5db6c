// Store an order and the Job for its receipt in one transaction: both exist, or neither does.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { createScheduler } from "@mesh/scheduler";
import { sqliteStore } from "@mesh/scheduler/sqlite";

const folder = mkdtempSync(join(tmpdir(), "shop-"));
const file = join(folder, "shop.db");

const receipts = [];
const scheduler = createScheduler({
  // The store and your own connection must use the same file and the same driver.
  store: sqliteStore(file, { driver: DatabaseSync }),
  work: { receipt: ({ input }) => receipts.push(input.orderId) },
});

const database = new DatabaseSync(file);
database.exec("pragma busy_timeout = 5000");
database.exec("create table orders (id integer primary key, cents integer check (cents > 0))");

async function placeOrder(orderId, cents) {
  database.exec("begin immediate");
  try {
    await scheduler.enqueue({ work: "receipt", input: { orderId } }, { transaction: database });
    database.prepare("insert into orders values (?, ?)").run(orderId, cents);
    database.exec("commit");
  } catch (error) {
    database.exec("rollback");
    throw error;
  }
}

try {
  await placeOrder(1, 990);
  await assert.rejects(placeOrder(2, -5), /CHECK constraint failed/);
  await scheduler.runDue();
  assert.deepEqual(receipts, [1]);
  console.log("the committed order got a receipt, and the rolled-back one did not");
} finally {
  await scheduler.stop();
  database.close();
  rmSync(folder, { recursive: true });
}
