import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { jobOptionsContract } from "../contracts/job-options.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

jobOptionsContract("memory", memoryStore);
jobOptionsContract("SQLite", (now) => sqliteStore(":memory:", { now }));
