import type { InternalStore } from "../../src/stores/store.ts";
import { overdueContract } from "../contracts/overdue.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

overdueContract("SQLite", (now) => sqliteStore(":memory:", { now }));
// `Object.entries` omits the symbol under which a built-in store keeps its internal calls.
overdueContract(
  "a caller's own store",
  (now) => Object.fromEntries(Object.entries(memoryStore(now))) as unknown as InternalStore,
);
