import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { virtualClockContract } from "../contracts/virtual-clock.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

virtualClockContract("memory", memoryStore);
virtualClockContract("sqlite", (now) => sqliteStore(":memory:", { now }));
