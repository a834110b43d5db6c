import { timingContract } from "../contracts/timing.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

timingContract("memory", memoryStore);
timingContract("SQLite", (now) => sqliteStore(":memory:", { now }));
