import { interruptedJobsContract } from "../contracts/interrupted-jobs.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

interruptedJobsContract("memory", memoryStore);
interruptedJobsContract("SQLite", (now) => sqliteStore(":memory:", { now }));
