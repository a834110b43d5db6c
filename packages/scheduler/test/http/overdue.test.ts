import type { Store } from "../../src/index.ts";
import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { overdueContract } from "../contracts/overdue.ts";

overdueContract("memory", memoryStore);
overdueContract("SQLite", (now) => sqliteStore(":memory:", { now }));
// `Object.entries` omits the symbol under which a built-in store keeps its internal calls.
overdueContract(
  "a caller's own store",
  (now) => Object.fromEntries(Object.entries(memoryStore(now))) as unknown as Store,
);
