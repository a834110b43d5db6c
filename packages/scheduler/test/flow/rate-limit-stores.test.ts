import { burstContract, rateLimitContract } from "../contracts/rate-limit.ts";
import { refusedJobsContract } from "../contracts/refused-jobs.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

rateLimitContract("the test scheduler");
rateLimitContract("memory", memoryStore);
rateLimitContract("SQLite", (now) => sqliteStore(":memory:", { now }));

refusedJobsContract("memory", memoryStore);
refusedJobsContract("SQLite", (now) => sqliteStore(":memory:", { now }));

burstContract("memory", () => {
  const store = memoryStore(Date.now);
  return () => store;
});
burstContract("SQLite", () => {
  const store = sqliteStore(":memory:");
  return () => store;
});
