import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { waitsContract } from "../contracts/waits.ts";

waitsContract("memory", memoryStore);
waitsContract("SQLite", (now) => sqliteStore(":memory:", { now }));
