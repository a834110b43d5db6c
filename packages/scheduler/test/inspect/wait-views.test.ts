import { waitViewsContract } from "../contracts/wait-views.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

waitViewsContract("memory", memoryStore);
waitViewsContract("SQLite", (now) => sqliteStore(":memory:", { now }));
