import { sqliteStore } from "../support/internal-stores.ts";
import { undoKillsProperty } from "./undo-kills.ts";

undoKillsProperty("SQLite", (now) => sqliteStore(":memory:", { now }));
