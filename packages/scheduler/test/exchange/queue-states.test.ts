import { queueStatesContract } from "../contracts/queue-states.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

queueStatesContract("memory", memoryStore);
queueStatesContract("SQLite", (now) => sqliteStore(":memory:", { now }));
