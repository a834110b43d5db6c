import { journalWritesContract } from "../contracts/journal-writes.ts";
import { sqliteStore } from "../support/internal-stores.ts";

journalWritesContract("SQLite", (now) => sqliteStore(":memory:", { now }));
