import { prefetchContract } from "../../contracts/prefetch.ts";
import { sqlite } from "../../support/stores.ts";
import { useVirtualTime } from "../../support/virtual-time.ts";

useVirtualTime();

prefetchContract("sqlite", sqlite);
