import { historyContract } from "../contracts/history.ts";
import { sqliteStore } from "../support/internal-stores.ts";

const sqlite = (now: () => number) => sqliteStore(":memory:", { now });

historyContract("SQLite", sqlite);
