import { sqliteStore } from "../support/internal-stores.ts";
import { emitContract } from "./emit.ts";

emitContract("SQLite", (now) => sqliteStore(":memory:", { now }));
