import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { historyContract } from "../contracts/history.ts";

const sqlite = (now: () => number) => sqliteStore(":memory:", { now });

historyContract("memory", memoryStore);
historyContract("SQLite", sqlite);
historyContract("a store without the optional calls", (now) => ({
  ...sqlite(now),
  loadSchedules: undefined,
  listOldRuns: undefined,
}));
