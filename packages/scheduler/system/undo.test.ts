import { setTimeout } from "node:timers/promises";
import { expect, it } from "vitest";
import { defineWork, type HandlerContext } from "../src/index.ts";
import { undoContract } from "../test/workflows/undo-contract.ts";
import { undoKillsProperty } from "../test/workflows/undo-kills.ts";
import { useContractStores } from "./contract-stores.ts";
import { sqlCallsFixture, WAIT } from "./sql-calls-fixture.ts";

const storeAt = useContractStores();

undoContract("PostgreSQL", storeAt);
undoKillsProperty("PostgreSQL", storeAt, 10);

it("undoes a Job that a transaction cancels, and keeps it from an enqueue in SQL", async () => {
  const { newWorker, enqueue, begin, count } = await sqlCallsFixture();
  const undone: unknown[] = [];
  async function handler({ step, receive }: HandlerContext) {
    await step("hotel", () => "h1");
    await receive("approval", { timeoutSeconds: 600 });
  }
  const trip = defineWork({ handler, undo: { hotel: ({ result }) => undone.push(result) } });
  const worker = newWorker({ trip });
  await worker.runDue();
  await enqueue("trip", null, { id: "t", ttlSecondsAfterFinished: 0 });
  await worker.runDue();
  expect(await count("jobs where spec like '%hasUndo%'")).toBe(0);
  const transaction = await begin();
  await newWorker({}).cancel("t", { transaction });
  await transaction.query("commit");
  await setTimeout(200);
  await expect(enqueue("other", null, { id: "t" })).rejects.toThrow("t is a Job of trip");
  await worker.runDue();
  expect(undone).toEqual(["h1"]);
});

it("reads a bounded number of rows for each step that it undoes or forgets", async () => {
  const { newWorker, sql, schema } = await sqlCallsFixture();
  const keys = Array.from({ length: 600 }, (_, index) => `${index}`);
  async function handler({ step }: HandlerContext) {
    for (const name of ["hotel", "mail"])
      await Promise.all(keys.slice(keys.length / 2).map((key) => step(name, () => {}, { key })));
    throw new Error("declined");
  }
  const worker = newWorker({ trip: { handler, undo: { hotel() {} } } });
  await worker.enqueue({ work: "trip" });
  await worker.runDue();
  await worker.stop();
  const statistic = async (column: string) =>
    Number(
      await sql(`select ${column} from pg_stat_user_tables where relid = $1::regclass`, [
        `${schema}.job_data`,
      ]),
    );
  await expect.poll(() => statistic("n_tup_upd"), WAIT).toBeGreaterThanOrEqual(keys.length - 10);
  expect(await statistic("seq_tup_read + idx_tup_fetch")).toBeLessThan(30 * keys.length);
});
