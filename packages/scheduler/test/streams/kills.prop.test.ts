import { sqliteStore } from "../support/internal-stores.ts";
import { streamKillsProperty } from "./kills.ts";

streamKillsProperty("SQLite", (now) => sqliteStore(":memory:", { now }), 60);
