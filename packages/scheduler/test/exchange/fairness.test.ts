import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { fairnessContract, reservationContract, wakeContract } from "../contracts/fairness.ts";
import type { StoreAt } from "../contracts/flow.ts";

const sqlite: StoreAt = (now) => sqliteStore(":memory:", { now });

fairnessContract("memory", memoryStore);
wakeContract("memory", memoryStore);
fairnessContract("SQLite", sqlite);
wakeContract("SQLite", sqlite);
reservationContract("SQLite", sqlite);
