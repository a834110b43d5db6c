import { manualRetriesContract } from "../contracts/manual-retries.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

manualRetriesContract("memory", memoryStore);
manualRetriesContract("SQLite", (now) => sqliteStore(":memory:", { now }));
