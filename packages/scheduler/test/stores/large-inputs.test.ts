import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { largeInputContract } from "../contracts/large-inputs.ts";

largeInputContract("memory", memoryStore);
largeInputContract("SQLite", (now) => sqliteStore(":memory:", { now }));
