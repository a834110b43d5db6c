import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { interruptedJobsContract } from "../contracts/interrupted-jobs.ts";

interruptedJobsContract("memory", memoryStore);
interruptedJobsContract("SQLite", (now) => sqliteStore(":memory:", { now }));
