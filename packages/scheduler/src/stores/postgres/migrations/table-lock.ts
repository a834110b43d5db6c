/** While a migration waits for a table, every other statement on that table queues behind it. */
export const LOCK_MS = 200;

/**
 * PL/pgSQL that locks tables exclusively. Autovacuum yields only to a session that has waited for
 * `deadlock_timeout`, so that wait is spent on weaker locks, which block no reads or writes.
 */
export function lockTables(tables: readonly string[], timeoutMs = LOCK_MS): readonly string[] {
  if (tables.length === 0) return [];
  return [
    `perform set_config('lock_timeout', (setting::int + 1000)::text, true)
      from pg_settings where name = 'deadlock_timeout'`,
    `lock table ${tables.join(", ")} in share update exclusive mode`,
    `perform set_config('lock_timeout', '${timeoutMs}', true)`,
    `lock table ${tables.join(", ")}`,
  ];
}
