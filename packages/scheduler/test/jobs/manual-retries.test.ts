import { manualRetriesContract } from "../contracts/manual-retries.ts";
import { sqliteStore } from "../support/internal-stores.ts";

manualRetriesContract("SQLite", (now) => sqliteStore(":memory:", { now }));
