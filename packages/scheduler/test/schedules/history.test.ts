import { historyContract } from "../contracts/history.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

const sqlite = (now: () => number) => sqliteStore(":memory:", { now });

historyContract("memory", memoryStore);
historyContract("SQLite", sqlite);
