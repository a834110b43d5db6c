/**
 * A migration of a PostgreSQL schema. Its fields name objects without the schema. Its statements
 * may use any dollar quote but `$migration$`.
 */
export type PostgresMigration = {
  /** One SQL statement each, without a final semicolon. */
  readonly statements: readonly string[];
  /**
   * Tables to lock before the migration, besides those that `tablesLockedBy` finds in its
   * statements.
   */
  readonly locks?: readonly string[];
  /**
   * The name of a relation or composite type that the migration creates. Its existence proves that
   * this and all earlier migrations were applied.
   */
  readonly marker?: string;
  /**
   * Statements that run after the last migration, once the routines are installed, and still under
   * its locks. `routine` returns the qualified name of a function.
   */
  readonly conversions?: (routine: (name: string) => string) => readonly string[];
  /**
   * Statements that derive rows from the large table. They run again whenever a later migration has
   * deferred work, so they must be safe to repeat.
   */
  readonly backfills?: readonly string[];
} & (
  | { readonly isCompatible?: false }
  // A compatible migration lets the previous release keep working. That release would refuse to
  // start on a step that it does not know, so no step is recorded, and only the object named by
  // `marker` shows that the migration was applied.
  | { readonly isCompatible: true; readonly marker: string }
);
