import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { queueStatesContract } from "../contracts/queue-states.ts";

queueStatesContract("memory", memoryStore);
queueStatesContract("SQLite", (now) => sqliteStore(":memory:", { now }));
