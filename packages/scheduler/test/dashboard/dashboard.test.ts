import { jobListContract } from "../contracts/job-list.ts";
import { overviewContract } from "../contracts/overview.ts";
import { queueFilterContract } from "../contracts/queue-filters.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

for (const contract of [overviewContract, jobListContract, queueFilterContract]) {
  contract("SQLite", (now) => sqliteStore(":memory:", { now }));
}
