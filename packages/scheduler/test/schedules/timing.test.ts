import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { timingContract } from "../contracts/timing.ts";

timingContract("memory", memoryStore);
timingContract("SQLite", (now) => sqliteStore(":memory:", { now }));
