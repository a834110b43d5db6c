import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { outageContract, outageVolumeContract } from "../contracts/outage.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

for (const contract of [outageContract, outageVolumeContract]) {
  contract("memory", memoryStore);
  contract("SQLite", (now) => sqliteStore(":memory:", { now }));
}
