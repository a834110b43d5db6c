import { expect, it } from "vitest";
import { hasWalResetBug } from "../../../src/stores/sqlite/wal-reset.ts";

it.each(["3.7.0", "3.44.5", "3.45.0", "3.49.9", "3.50.6", "3.51.0", "3.51.2"])(
  "SQLite %s has the WAL-reset bug",
  (version) => expect(hasWalResetBug(version)).toBe(true),
);

it.each(["3.44.6", "3.50.7", "3.50.10", "3.51.3", "3.52.0", "3.100.0", "4.0.0"])(
  "SQLite %s has the fix",
  (version) => expect(hasWalResetBug(version)).toBe(false),
);
