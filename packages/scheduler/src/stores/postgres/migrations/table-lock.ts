// No lock order suits all transactions: a claim takes `handlers` before `jobs`, unless it also
// stores results. So a migration that holds one table can block the holder of the next.

/** The key of a shared advisory lock that tells the store's own transactions from a service's. */
export const OWN_TRANSACTION = 0x6d657368;

/** An SQL condition on `pg_locks`: it is that lock, or the one on the 48-bit id of an operation. */
export const IS_OWN_LOCK = `(locktype = 'advisory' and mode = 'ShareLock' and objsubid = 1
  and (classid::bigint >> 15 = 1 or (classid, objid) = (0, ${OWN_TRANSACTION})))`;

/** While a migration waits for a table, every other statement on that table queues behind it. */
export const LOCK_MS = 200;

/** The most orders that one migration tries. */
const ROUNDS = 6;
/** The wait for each table after the first grows by this much with each round. */
const ROUND_MS = 25;
/** From this round on, a migration waits until blocked statements of the scheduler give way. */
const OUTWAIT_ROUND = 4;
/** Longer than the lock timeout of those statements, after which they are repeated. */
const OUTWAIT_MS = 1_500;

/**
 * An SQL condition: all who hold the table `awaited` are blocked, and are the scheduler's own. An
 * application's transaction must not be outwaited: PostgreSQL would abort it for the deadlock.
 */
const HOLDERS_GIVE_WAY = `(select bool_and(is_blocked and is_own) from (
              select bool_or(not granted) as is_blocked, bool_or(${IS_OWN_LOCK}) as is_own
              from pg_locks where pid is distinct from pg_backend_pid() group by pid
              having bool_or(granted and relation = awaited and database =
                (select oid from pg_database where datname = current_database()))) holders)`;

/** A table with its quoted schema. */
export interface TableLock {
  readonly table: string;
  /** An SQL condition: the lock is needed. */
  readonly when?: string;
}

/**
 * PL/pgSQL that locks those of the tables that exist, exclusively, or fails with a lock timeout.
 *
 * Autovacuum yields only to a session that has waited for `deadlock_timeout`, so that wait is spent
 * on weaker locks, which block no reads or writes.
 *
 * Only the first table then gets the full wait. If a later one is not free soon, all are released,
 * and the next round begins with that table.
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
