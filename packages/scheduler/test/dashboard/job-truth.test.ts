import { jobTruthContract } from "../contracts/job-truth.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

jobTruthContract("SQLite", (now) => sqliteStore(":memory:", { now }));
