import { groupLimitsContract } from "../contracts/group-limits.ts";
import { limitChangesContract } from "../contracts/limit-changes.ts";
import { sharedQueuesContract } from "../contracts/shared-queues.ts";
import { ungroupedOrderContract } from "../contracts/ungrouped-order.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

for (const contract of [
  sharedQueuesContract,
  limitChangesContract,
  groupLimitsContract,
  ungroupedOrderContract,
]) {
  contract("SQLite", (now) => sqliteStore(":memory:", { now }));
}
