import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { dependenciesContract } from "../contracts/dependencies.ts";

dependenciesContract("memory", memoryStore);
dependenciesContract("SQLite", (now) => sqliteStore(":memory:", { now }));
