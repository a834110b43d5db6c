import { setTimeout } from "node:timers/promises";
import { expect, it } from "vitest";
import { defineWork, type HandlerContext } from "../src/index.ts";
import { undoContract } from "../test/workflows/undo-contract.ts";
import { undoKillsProperty } from "../test/workflows/undo-kills.ts";
import { useContractStores } from "./contract-stores.ts";
import { sqlCallsFixture } from "./sql-calls-fixture.ts";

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
  await enqueue("other", null, { id: "t" });
  await worker.runDue();
  expect(undone).toEqual(["h1"]);
});
