import { onStore, onTestScheduler } from "../contracts/handler-law/execute.ts";
import { handlerLaw } from "../contracts/handler-law/law.ts";
import { memoryStore } from "../support/internal-stores.ts";

handlerLaw("the test scheduler", () => onTestScheduler, 200, { hasWorkers: false });
handlerLaw("SQLite", () => onStore(memoryStore), 200);
