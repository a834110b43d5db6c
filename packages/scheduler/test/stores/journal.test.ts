import { expect, it } from "vitest";
import { journalCache, NO_ROWS } from "../../src/stores/sql/journal-cache.ts";
import { journalWritesContract } from "../contracts/journal-writes.ts";
import { sqliteStore } from "../support/internal-stores.ts";

journalWritesContract("SQLite", (now) => sqliteStore(":memory:", { now }));

it("the cache drops the journals that were read longest ago, and none for an oversized one", () => {
  const cache = journalCache(25_000);
  for (const key of "abac") cache.set(key, { ...NO_ROWS, bytes: 10_000 });
  cache.set("d", { ...NO_ROWS, bytes: 30_000 });
  expect([..."abcd"].filter((key) => cache.get(key) !== NO_ROWS)).toEqual(["a", "c"]);
});
