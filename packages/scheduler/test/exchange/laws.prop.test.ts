import { exchangeLaws } from "../contracts/exchange-laws.ts";
import { sqliteStore } from "../support/internal-stores.ts";

// volume.test.ts runs more cases.
exchangeLaws("SQLite", (now) => sqliteStore(":memory:", { now }), 15);
