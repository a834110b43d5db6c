import { virtualClockContract } from "../contracts/virtual-clock.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

virtualClockContract("sqlite", (now) => sqliteStore(":memory:", { now }));
