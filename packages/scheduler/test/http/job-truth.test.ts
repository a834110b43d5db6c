import { jobTruthContract } from "../contracts/job-truth.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

jobTruthContract("memory", memoryStore);
jobTruthContract("SQLite", (now) => sqliteStore(":memory:", { now }));
