import { burstContract, rateLimitContract } from "../contracts/rate-limit.ts";
import { refusedJobsContract } from "../contracts/refused-jobs.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

rateLimitContract("the test scheduler");
rateLimitContract("SQLite", (now) => sqliteStore(":memory:", { now }));

refusedJobsContract("SQLite", (now) => sqliteStore(":memory:", { now }));

burstContract("SQLite", () => {
  const store = sqliteStore(":memory:");
  return () => store;
});
