import { schedulePageContract } from "../contracts/schedule-page.ts";
import { sqliteStore } from "../support/internal-stores.ts";

schedulePageContract("SQLite", (now) => sqliteStore(":memory:", { now }));
