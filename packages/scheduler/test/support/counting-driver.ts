import { DatabaseSync } from "node:sqlite";
import type { SqliteDatabase } from "../../src/sqlite.ts";

/** A driver that counts the statements that it runs, and the rows that they return. */
export function countingDriver() {
  const counts = { statements: 0, rows: 0 };
  class Driver implements SqliteDatabase {
    readonly #database = new DatabaseSync(":memory:");
    exec = (text: string) => this.#database.exec(text);
    close = () => this.#database.close();
    prepare(text: string) {
      const statement = (this.#database as SqliteDatabase).prepare(text);
      return {
        all(...values: unknown[]) {
          const rows = statement.all(...values);
          counts.statements += 1;
          counts.rows += rows.length;
          return rows;
        },
        run(...values: unknown[]) {
          counts.statements += 1;
          return statement.run(...values);
        },
      };
    }
  }
  return { driver: Driver, counts };
}
