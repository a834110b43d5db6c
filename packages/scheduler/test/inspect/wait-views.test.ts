import { waitViewsContract } from "../contracts/wait-views.ts";
import { sqliteStore } from "../support/internal-stores.ts";

waitViewsContract("SQLite", (now) => sqliteStore(":memory:", { now }));
