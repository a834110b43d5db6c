import { noWorkerContract } from "../contracts/no-worker.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

noWorkerContract("memory", memoryStore);
noWorkerContract("SQLite", (now) => sqliteStore(":memory:", { now }));
