import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { sharedQueuesContract } from "../contracts/shared-queues.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

sharedQueuesContract("memory", memoryStore);
sharedQueuesContract("SQLite", (now) => sqliteStore(":memory:", { now }));
