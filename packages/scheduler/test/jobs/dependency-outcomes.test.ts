import { dependenciesContract } from "../contracts/dependencies.ts";
import { sqliteStore } from "../support/internal-stores.ts";

dependenciesContract("SQLite", (now) => sqliteStore(":memory:", { now }));
