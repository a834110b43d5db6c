import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { noWorkerContract } from "../contracts/no-worker.ts";

noWorkerContract("memory", memoryStore);
noWorkerContract("SQLite", (now) => sqliteStore(":memory:", { now }));
