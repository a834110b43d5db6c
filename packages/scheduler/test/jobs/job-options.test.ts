import { jobOptionsContract } from "../contracts/job-options.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

jobOptionsContract("SQLite", (now) => sqliteStore(":memory:", { now }));
