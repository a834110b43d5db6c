import { turnsContract } from "../contracts/turns.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

turnsContract("memory", memoryStore);
turnsContract("SQLite", (now) => sqliteStore(":memory:", { now }));
