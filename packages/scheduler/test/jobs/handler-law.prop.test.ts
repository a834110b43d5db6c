import { onStore, onTestScheduler } from "../contracts/handler-law/execute.ts";
import { handlerLaw } from "../contracts/handler-law/law.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

handlerLaw("the test scheduler", () => onTestScheduler, 200, { hasWorkers: false });
// A store for each program keeps a long run from slowing down.
handlerLaw("the memory store", () => (service) => onStore(memoryStore)(service), 200);
handlerLaw("SQLite", () => onStore((now) => sqliteStore(":memory:", { now })), 30);
