import { jobOptionsContract } from "../contracts/job-options.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

jobOptionsContract("memory", memoryStore);
jobOptionsContract("SQLite", (now) => sqliteStore(":memory:", { now }));
