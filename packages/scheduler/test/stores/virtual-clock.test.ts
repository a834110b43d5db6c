import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { clockedContract } from "../contracts/virtual-clock.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

clockedContract("memory", memoryStore);
clockedContract("sqlite", (now) => sqliteStore(":memory:", { now }));
