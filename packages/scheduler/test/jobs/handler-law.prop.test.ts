import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";
import { onStore, onTestScheduler } from "../contracts/handler-law/execute.ts";
import { handlerLaw } from "../contracts/handler-law/law.ts";

handlerLaw("the test scheduler", () => onTestScheduler, 200, { hasWorkers: false });
// A store for each program keeps a long run from slowing down.
handlerLaw("the memory store", () => (service) => onStore(memoryStore)(service), 200);
handlerLaw("SQLite", () => onStore((now) => sqliteStore(":memory:", { now })), 30);
