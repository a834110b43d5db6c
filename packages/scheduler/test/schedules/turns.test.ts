import { turnsContract } from "../contracts/turns.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

turnsContract("SQLite", (now) => sqliteStore(":memory:", { now }));
