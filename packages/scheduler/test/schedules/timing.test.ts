import { timingContract } from "../contracts/timing.ts";
import { sqliteStore } from "../support/internal-stores.ts";

timingContract("SQLite", (now) => sqliteStore(":memory:", { now }));
