import { sameTreesContract } from "./contracts/same-trees.ts";
import { sqliteStore } from "./support/internal-stores.ts";

sameTreesContract("SQLite", {
  newStore: () => sqliteStore(":memory:"),
  groups: [[undefined, undefined, "x", "y"]],
  defaultRuns: 15,
});
