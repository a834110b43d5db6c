// Locks the tables of a migration. No lock order suits all transactions: a claim takes `handlers`
// before `jobs`, unless it also stores results. So a migration that holds one table can block the
// transaction that holds the next, and must then release its locks and try another order.

/**
 * The key of a shared advisory lock that the store's own transactions hold, so that `pg_locks`
 * tells them from the application's.
 */
export const OWN_TRANSACTION = 0x6d657368;

/**
 * An SQL condition on a row of `pg_locks`: the lock identifies a transaction of the store. It is
 * either `OWN_TRANSACTION`, or the lock that an operation takes on its 48-bit id.
 */
export const IS_OWN_LOCK = `(locktype = 'advisory' and mode = 'ShareLock' and objsubid = 1
  and (classid::bigint >> 15 = 1 or (classid, objid) = (0, ${OWN_TRANSACTION})))`;

/**
 * How long a migration waits for a table lock. It is short, because every other statement on that
 * table queues behind the migration.
 */
export const LOCK_MS = 200;

/** How many times a migration tries to lock all its tables, each time in another order. */
const ROUNDS = 6;
/** The lock timeout of each table but the first is this value times the number of the round. */
const ROUND_MS = 25;
/**
 * From this round of locking on, a migration waits longer for a table whose holders are blocked
 * statements of the scheduler, until they time out.
 */
const OUTWAIT_ROUND = 4;
/**
 * How long a migration waits for blocked statements of the scheduler. It exceeds their lock
 * timeout, after which they release their locks and are retried.
 */
const OUTWAIT_MS = 1_500;

/**
 * An SQL condition: every session that holds the table `awaited` is blocked, and belongs to the
 * scheduler. Only then may a migration keep waiting: PostgreSQL would abort a transaction of the
 * application as a deadlock.
 */
const HOLDERS_GIVE_WAY = `(select bool_and(is_blocked and is_own) from (
              select bool_or(not granted) as is_blocked, bool_or(${IS_OWN_LOCK}) as is_own
              from pg_locks where pid is distinct from pg_backend_pid() group by pid
              having bool_or(granted and relation = awaited and database =
                (select oid from pg_database where datname = current_database()))) holders)`;

/** A table to lock. Its name includes the quoted schema. */
export interface TableLock {
  readonly table: string;
  /** An SQL condition: the lock is needed. */
  readonly when?: string;
}

/**
 * PL/pgSQL that locks the existing tables among `locks` exclusively, or fails with a lock timeout.
 *
 * It first takes weaker locks, which block no reads or writes, to evict autovacuum. Autovacuum
 * yields only to a session that has waited for `deadlock_timeout`.
 *
 * For the exclusive locks, only the first table gets the full timeout. If a later table is not free
 * soon, all locks are released, and the next round begins with that table.
 */
export function lockTables(locks: readonly TableLock[], timeoutMs = LOCK_MS): string {
  const needed = locks.map(
    ({ table, when = "true" }) => `case when ${when} then to_regclass('${table}') end`,
  );
  return `declare
      tables regclass[] := array_remove(array[
        ${needed.join(",\n        ")}]::regclass[], null);
      awaited regclass;
      wait_ms int;
    begin
      perform set_config('lock_timeout', (setting::int + 1000)::text, true)
      from pg_settings where name = 'deadlock_timeout';
      foreach awaited in array tables loop
        execute format('lock table %s in share update exclusive mode', awaited);
      end loop;
      for round in 1..${ROUNDS} loop
        begin
          foreach awaited in array tables loop
            wait_ms := round * ${ROUND_MS};
            if awaited = tables[1] then
              wait_ms := ${timeoutMs};
            elsif round >= ${OUTWAIT_ROUND} and ${HOLDERS_GIVE_WAY} then
              wait_ms := ${OUTWAIT_MS};
            end if;
            perform set_config('lock_timeout', wait_ms::text, true);
            execute format('lock table %s', awaited);
          end loop;
          exit;
        exception when lock_not_available or deadlock_detected then
          if awaited = tables[1] or round = ${ROUNDS} then raise; end if;
          tables := awaited || array_remove(tables, awaited);
        end;
      end loop;
      perform set_config('lock_timeout', '${timeoutMs}', true);
    end`;
}
