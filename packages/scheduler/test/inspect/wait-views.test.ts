import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { waitViewsContract } from "../contracts/wait-views.ts";

waitViewsContract("memory", memoryStore);
waitViewsContract("SQLite", (now) => sqliteStore(":memory:", { now }));
