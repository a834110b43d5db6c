import { keepingUpContract } from "../contracts/keeping-up.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

keepingUpContract("SQLite", (now) => sqliteStore(":memory:", { now }));
