import { queueStatesContract } from "../contracts/queue-states.ts";
import { sqliteStore } from "../support/internal-stores.ts";

queueStatesContract("SQLite", (now) => sqliteStore(":memory:", { now }));
