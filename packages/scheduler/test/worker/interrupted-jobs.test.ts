import { interruptedJobsContract } from "../contracts/interrupted-jobs.ts";
import { sqliteStore } from "../support/internal-stores.ts";

interruptedJobsContract("SQLite", (now) => sqliteStore(":memory:", { now }));
