/** One change of the tables. */
export interface Migration {
  /** One SQL statement each, without a final semicolon. */
  readonly statements: readonly string[];
}

/**
 * A migration that adds no row to `mesh_steps`, so that its `marker` table is the only record that
 * it ran.
 *
 * It runs again if its marker or an earlier one is missing. Existing objects and columns are then
 * skipped, and its other statements are safe to repeat.
 */
export interface CompatibleMigration extends Migration {
  /** A table that the migration creates, and whose existence shows that the migration has run. */
  readonly marker: string;
}
