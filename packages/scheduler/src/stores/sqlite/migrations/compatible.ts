import type { Migration } from "../../sql/migrate.ts";

/**
 * A migration after which the previous release keeps working. That release would refuse an unknown
 * row in `mesh_steps`, so the migration adds none: its `marker` table is the only record that it
 * ran.
 *
 * It runs again if its marker or an earlier one was dropped. Existing objects and columns are then
 * skipped automatically, so write `create` without `if not exists`. Any other statement must be
 * safe to repeat. To replace a trigger or an index, put `drop ... if exists` before its `create`.
 */
export interface CompatibleMigration extends Migration {
  /** A table that the migration creates, and whose existence shows that the migration has run. */
  readonly marker: string;
}
