import { MANY_GROUPS, MANY_QUEUES, sameTreesContract } from "./contracts/same-trees.ts";
import { sqliteStore } from "./support/internal-stores.ts";

sameTreesContract("SQLite", {
  newStore: () => sqliteStore(":memory:"),
  shapes: [...MANY_QUEUES, MANY_GROUPS],
  defaultRuns: 15,
});
