import { sharedQueuesContract } from "../contracts/shared-queues.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

sharedQueuesContract("memory", memoryStore);
sharedQueuesContract("SQLite", (now) => sqliteStore(":memory:", { now }));
