import { DatabaseSync } from "node:sqlite";
import type { SqliteDatabase } from "../../src/sqlite.ts";
import { bytesIn, type MakeMeteredStore } from "../contracts/byte-bounds.ts";
import { sqliteStore } from "./internal-stores.ts";

export const meteredSqlite: MakeMeteredStore = (now, meter) => {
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
};
