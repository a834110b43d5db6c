import { DatabaseSync } from "node:sqlite";
import { foreignGroupsContract } from "../../contracts/foreign-groups.ts";
import { sqliteStore } from "../../support/internal-stores.ts";

const SCAN = /\bfrom mesh_(?:turns|jobs)\b(?: [a-z]\b)?(?: indexed by \w+)?\s+where /g;

foreignGroupsContract("SQLite", () => {
  let visits = 0;
  /** Calls a function for each row that a statement reads from an index of turns or Jobs. */
  function driver(file: string) {
    const database = new DatabaseSync(file);
    database.function("visit", (_: unknown) => ++visits);
    return {
      prepare: (text: string) => database.prepare(text.replace(SCAN, "$&visit(rowid) and ")),
      exec: (text: string) => database.exec(text),
      close: () => database.close(),
    };
  }
  return {
    storeAt: (now) => sqliteStore(":memory:", { now, driver: driver as never }),
    async rowsOf(work) {
      const before = visits;
      await work();
      return visits - before;
    },
  };
});
