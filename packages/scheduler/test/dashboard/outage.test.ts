import { outageContract, outageVolumeContract } from "../contracts/outage.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

for (const contract of [outageContract, outageVolumeContract]) {
  contract("SQLite", (now) => sqliteStore(":memory:", { now }));
}
