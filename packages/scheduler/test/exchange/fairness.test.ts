import { fairnessContract, reservationContract, wakeContract } from "../contracts/fairness.ts";
import type { StoreAt } from "../contracts/flow.ts";
import { sqliteStore } from "../support/internal-stores.ts";

const sqlite: StoreAt = (now) => sqliteStore(":memory:", { now });

fairnessContract("SQLite", sqlite);
wakeContract("SQLite", sqlite);
reservationContract("SQLite", sqlite);
