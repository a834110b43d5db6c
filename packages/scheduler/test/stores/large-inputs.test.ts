import { DatabaseSync } from "node:sqlite";
import { expect, it } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { byteBoundContract } from "../contracts/byte-bounds.ts";
import { largeInputContract } from "../contracts/large-inputs.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { meteredSqlite } from "../support/metered-sqlite.ts";

largeInputContract("SQLite", (now) => sqliteStore(":memory:", { now }));

byteBoundContract("SQLite", meteredSqlite);

it("a SQLite without octet_length claims and lists Jobs too", async () => {
  class Before343 extends DatabaseSync {
    override prepare(text: string) {
      if (text.includes("octet_length")) throw new Error("no such function: octet_length");
      return super.prepare(text);
    }
  }
  const store = sqliteStore(":memory:", { driver: Before343 });
  const scheduler = createScheduler({ store, work: { mail() {} }, maxInputBytes: 2 ** 20 });
  const input = "x".repeat(300_000);
  await scheduler.enqueue({ work: "mail", input });
  await scheduler.runDue();
  expect((await scheduler.jobs()).items).toMatchObject([{ status: "succeeded", input }]);
  await scheduler.stop();
});
