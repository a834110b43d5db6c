import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { exchangeLaws } from "../contracts/exchange-laws.ts";

// volume.test.ts runs more cases.
exchangeLaws("memory", memoryStore, 15);
exchangeLaws("SQLite", (now) => sqliteStore(":memory:", { now }), 15);
