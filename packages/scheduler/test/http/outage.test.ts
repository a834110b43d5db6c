import { outageContract, outageVolumeContract } from "../contracts/outage.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

for (const contract of [outageContract, outageVolumeContract]) {
  contract("memory", memoryStore);
  contract("SQLite", (now) => sqliteStore(":memory:", { now }));
}
