import { virtualClockContract } from "../contracts/virtual-clock.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

virtualClockContract("memory", memoryStore);
virtualClockContract("sqlite", (now) => sqliteStore(":memory:", { now }));
