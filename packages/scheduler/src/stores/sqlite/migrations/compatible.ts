import type { Migration } from "../../sql/migrate.ts";

/**
 * A migration after which the previous release keeps working. That release would refuse a step
 * that it does not know, so the marker is the only record of it.
 *
 * It runs again if its marker or an earlier one was dropped. What exists is then neither created
 * nor added again, so write `create` without `if not exists`. Any other statement must be safe to
 * repeat. To replace a trigger or an index, put `drop ... if exists` before its `create`.
 */
export interface CompatibleMigration extends Migration {
  /** A table that it creates. */
  readonly marker: string;
}
