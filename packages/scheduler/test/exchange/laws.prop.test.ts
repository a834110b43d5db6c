import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { exchangeLaws } from "../contracts/exchange-laws.ts";

exchangeLaws("memory", memoryStore, 60);
exchangeLaws("SQLite", (now) => sqliteStore(":memory:", { now }), 100);
