// What only release 2726143 needs, and the statement that removes it. Its columns and types stay,
// so it can install its functions again after a rollback.

import { quoteName } from "../../sql/builder.ts";
import { isCurrent } from "./014-keys.ts";
import { isUnfinished } from "./deferred.ts";
import { migrationLock, type PostgresMigrations } from "./script.ts";
import { lockTables } from "./table-lock.ts";

/** Without them, that release is slower but correct. */
export const PREVIOUS_INDEXES: readonly string[] = [
  "jobs_ranked",
  "jobs_delayed_in_group",
  "turns_ready",
  "turns_of_group",
  "turns_timed",
  "turns_bookmarks",
];

/** With their arguments, because the schema may also hold functions of the application. */
function previousFunctions(schema: string): readonly string[] {
  const state = `${schema}.claim_state, ${schema}.claim_request`;
  const ofTriggers = [
    "wake_new_groups",
    "wake_changed_groups",
    "wake_group",
    "wake_all_groups",
    "wake_moved_groups",
    "refuse_claim",
    "recount_group",
    "restore_key",
  ];
  return [
    "claim(jsonb)",
    "await_queue(bigint)",
    ...["", "_shared"].flatMap((suffix) => [
      `claim_queue${suffix}(${state}, int, boolean)`,
      `pick_groups${suffix}(${state}, int)`,
      `pick_ungrouped${suffix}(${state}, int)`,
      `pick_successors${suffix}(${state})`,
    ]),
    ...ofTriggers.map((name) => `${name}()`),
  ];
}

/** Deploy scripts run it unconditionally, so it only warns if it comes too early. */
export function finishUpgradeStatement(set: PostgresMigrations): string {
  const schema = quoteName(set.schema);
  const qualified = (names: readonly string[]) => names.map((name) => `${schema}.${name}`);
  const locks = lockTables(qualified(["jobs", "handlers", "work_pauses", "turns"]), 1_000);
  const skipped = `the upgrade of the schema ${schema} was not finished`;
  return `do $$
declare
  older text;
  previous_lock_timeout text := current_setting('lock_timeout');
  previous_messages text := current_setting('client_min_messages');
begin
  perform ${migrationLock(set)};
  -- A logical replica gets the step from its publisher, and still has the rest.
  if exists (select from ${schema}.steps where step >= 14)
    and to_regprocedure('${schema}.claim(jsonb)') is null
  then
    return;
  end if;
  if to_regclass('${schema}.has_keys') is null or ${isUnfinished(schema)} then
    raise warning '${skipped}: its migration is pending'
      using hint = 'run migrate(pool) or migrationSql(), and then this statement again';
    return;
  end if;
  select format('process %s on %s', pid, host) into older from ${schema}.workers
  where not has_own_routines and ${isCurrent("seen_at", "expires_at")} limit 1;
  if found then
    raise warning '${skipped}: it has a worker of preview 4 (%)', older
      using hint = 'run this statement again when the last process of preview 4 has stopped';
    return;
  end if;
  ${locks.join(";\n  ")};
  perform set_config('client_min_messages', 'warning', true);
  drop function if exists ${qualified(previousFunctions(schema)).join(",\n    ")} cascade;
  drop index if exists ${qualified(PREVIOUS_INDEXES).join(",\n    ")};
  insert into ${schema}.steps values (14) on conflict do nothing;
  perform set_config('lock_timeout', previous_lock_timeout, true),
    set_config('client_min_messages', previous_messages, true);
end $$`;
}
