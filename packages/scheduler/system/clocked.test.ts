import { describe } from "vitest";
import { groupLimitsContract } from "../test/contracts/group-limits.ts";
import { jobOptionsContract } from "../test/contracts/job-options.ts";
import { limitChangesContract } from "../test/contracts/limit-changes.ts";
import { sharedQueuesContract } from "../test/contracts/shared-queues.ts";
import { ungroupedOrderContract } from "../test/contracts/ungrouped-order.ts";
import { manyHandlersContract, virtualClockContract } from "../test/contracts/virtual-clock.ts";
import { useContractStores } from "./contract-stores.ts";
import { serverUrl } from "./postgres-fixture.ts";

describe.skipIf(!serverUrl)("on a virtual clock", () => {
  const postgres = useContractStores();
  virtualClockContract("PostgreSQL", postgres);
  manyHandlersContract("PostgreSQL", postgres);
  jobOptionsContract("PostgreSQL", postgres);
  sharedQueuesContract("PostgreSQL", postgres);
  limitChangesContract("PostgreSQL", postgres);
  groupLimitsContract("PostgreSQL", postgres);
  ungroupedOrderContract("PostgreSQL", postgres);
});
