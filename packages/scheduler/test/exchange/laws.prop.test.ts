import { exchangeLaws } from "../contracts/exchange-laws.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

// volume.test.ts runs more cases.
exchangeLaws("memory", memoryStore, 15);
exchangeLaws("SQLite", (now) => sqliteStore(":memory:", { now }), 15);
