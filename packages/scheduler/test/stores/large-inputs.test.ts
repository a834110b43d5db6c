import { DatabaseSync } from "@photostructure/sqlite";
import { expect, it } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { type SqliteDatabase, sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { byteBoundContract, bytesIn } from "../contracts/byte-bounds.ts";
import { largeInputContract } from "../contracts/large-inputs.ts";

largeInputContract("memory", memoryStore);
largeInputContract("SQLite", (now) => sqliteStore(":memory:", { now }));

byteBoundContract("SQLite", (now, meter) => {
  /** The parameters of the open transaction. */
  let bytes = 0;
  const count = (text: string, values: readonly unknown[] = []): void => {
    bytes = /^begin/i.test(text) ? 0 : bytes + bytesIn(values);
    meter.sent(bytes);
  };
  class Metered implements SqliteDatabase {
    readonly #database: SqliteDatabase = new DatabaseSync(":memory:");
    close = (): unknown => this.#database.close();
    exec(text: string): unknown {
      count(text);
      return this.#database.exec(text);
    }
    prepare(text: string): ReturnType<SqliteDatabase["prepare"]> {
      const statement = this.#database.prepare(text);
      return {
        all(...values) {
          count(text, values);
          const rows = statement.all(...values);
          meter.received(rows as object[]);
          return rows;
        },
        run(...values) {
          count(text, values);
          return statement.run(...values);
        },
      };
    }
  }
  return sqliteStore(":memory:", { now, driver: Metered });
});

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
