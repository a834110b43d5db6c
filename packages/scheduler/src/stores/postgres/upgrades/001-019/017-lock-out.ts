import type { PostgresMigration } from "../base/upgrade.ts";
import { isCurrent, OLDER_WORKER, STOP_OLDER_WORKERS } from "./014-keys.ts";

/** The indexes that release 2726143 (preview 4) built, and that no other reads. */
const UNUSED_INDEXES: readonly string[] = [
  "jobs_ranked",
  "jobs_delayed_in_group",
  "turns_ready",
  "turns_of_group",
  "turns_timed",
  "turns_bookmarks",
];

/**
 * The functions that only release 2726143 (preview 4) uses. They are named with their argument
 * types, because the schema may also hold functions of the application.
 */
const UNUSED_FUNCTIONS: readonly string[] = [
  "claim(jsonb)",
  "await_queue(bigint)",
  "wake_new_groups()",
  "wake_changed_groups()",
  "wake_group()",
  "wake_all_groups()",
  "wake_moved_groups()",
  "refuse_claim()",
  "recount_group()",
  "restore_key()",
];

/**
 * The types that only release 2726143 (preview 4) uses. Dropping them with `cascade` also drops the
 * functions that take them.
 */
const UNUSED_TYPES: readonly string[] = ["claim_request", "claim_state", "claim_turn"];

/**
 * Keeps release 2726143 (preview 4) from starting, and drops the objects that only it used. Its
 * columns of `turns` and `workers` stay, because release c91b7496 (preview 5) writes them. It scans
 * no Jobs.
 */
export const lockOut = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "has_lock_out",
  locks: ["jobs", "workers", "turns"],
  statements: [
    refuseOlderWorkers(schema),
    // Record the steps up to 15. Release c91b7496 (preview 5) knows them, and earlier releases
    // refuse to start on a step that they do not know.
    `insert into ${schema}.steps
      select generate_series(1, 15) except select step from ${schema}.steps`,
    // Default both flags to true. New workers do not set them, and with false they would be taken
    // for workers of an older release, for example on a replica.
    `alter table ${schema}.workers
      alter column skips_reserved set default true,
      alter column has_own_routines set default true`,
    dropUnused(schema),
    // An empty type whose existence shows that this migration was applied. An index would not do,
    // because an operator may drop it.
    `create type ${schema}.has_lock_out as ()`,
  ],
});

const refuseOlderWorkers = (schema: string): string => `declare
      older text;
    begin
      select format('process %s on %s', pid, host) into older from ${schema}.workers
      where not has_own_routines and ${isCurrent("seen_at", "expires_at")} limit 1;
      if found then
        raise sqlstate '${OLDER_WORKER}' using
          message = format('the schema ${schema} cannot be migrated: it has a worker of '
            || 'preview 4 (%s), which cannot run beside this release', older),
          hint = '${STOP_OLDER_WORKERS}';
      end if;
    end`;

/**
 * PL/pgSQL that drops the functions, indexes and types of release 2726143 (preview 4).
 * `UNUSED_FUNCTIONS` are dropped only if that release installed its claim function; otherwise
 * functions with those names may be the application's.
 */
function dropUnused(schema: string): string {
  const qualified = (names: readonly string[]): string =>
    names.map((name) => `${schema}.${name}`).join(", ");
  return `declare
      previous_messages text := current_setting('client_min_messages');
    begin
      perform set_config('client_min_messages', 'warning', true);
      if exists (select from pg_proc where proargtypes[0] = to_regtype('${schema}.claim_state'))
      then
        drop function if exists ${qualified(UNUSED_FUNCTIONS)} cascade;
      end if;
      drop function if exists ${schema}.keep_child() cascade;
      drop index if exists ${qualified(UNUSED_INDEXES)};
      drop type if exists ${qualified(UNUSED_TYPES)} cascade;
      perform set_config('client_min_messages', previous_messages, true);
    end`;
}
