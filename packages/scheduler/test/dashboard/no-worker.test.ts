import { noWorkerContract } from "../contracts/no-worker.ts";
import { sqliteStore } from "../support/internal-stores.ts";

noWorkerContract("SQLite", (now) => sqliteStore(":memory:", { now }));
