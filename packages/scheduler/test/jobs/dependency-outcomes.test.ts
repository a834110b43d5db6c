import { dependenciesContract } from "../contracts/dependencies.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

dependenciesContract("memory", memoryStore);
dependenciesContract("SQLite", (now) => sqliteStore(":memory:", { now }));
