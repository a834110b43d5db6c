import { sqliteStore } from "../support/internal-stores.ts";
import { undoKillsProperty } from "./undo-kills.ts";

undoKillsProperty(
  "SQLite",
  (now) => sqliteStore(":memory:", { now }),
  Number(process.env.FC_RUNS ?? 30),
);
