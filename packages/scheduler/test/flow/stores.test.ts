import { combinationContract } from "../contracts/combinations.ts";
import { flowContract, type StoreAt } from "../contracts/flow.ts";
import { flowLaws } from "../contracts/flow-laws.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

const sqlite: StoreAt = (now) => sqliteStore(":memory:", { now });

flowContract("the test scheduler");
flowContract("SQLite", sqlite);
combinationContract("SQLite", sqlite);
// volume.test.ts runs more cases.
flowLaws("SQLite", sqlite, 15);
