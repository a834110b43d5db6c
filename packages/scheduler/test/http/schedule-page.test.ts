import { schedulePageContract } from "../contracts/schedule-page.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

schedulePageContract("memory", memoryStore);
schedulePageContract("SQLite", (now) => sqliteStore(":memory:", { now }));
