import { sqliteStore } from "../../src/sqlite.ts";
import { onStore, onTestScheduler } from "../contracts/handler-law/execute.ts";
import { handlerLaw } from "../contracts/handler-law/law.ts";

handlerLaw("the test scheduler", () => onTestScheduler, 200);
handlerLaw("SQLite", () => onStore((now) => sqliteStore(":memory:", { now })), 30);
