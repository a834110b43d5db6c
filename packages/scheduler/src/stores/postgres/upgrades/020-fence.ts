import { OLDER_WORKER } from "./001-019/014-keys.ts";
import type { PostgresMigration } from "./base/upgrade.ts";

/** A function body that fails. The advice is in the message, because no driver prints a hint. */
const REFUSE = `$$
    begin
      raise sqlstate '${OLDER_WORKER}' using message =
        'a newer release of @mesh/scheduler has migrated the tables, so this process may not '
        || 'claim Jobs or change schedules: stop it, and start that release instead';
    end $$`;

/**
 * Keeps every release up to 0.5.0 from starting, because it records its step. A process that is
 * already running can still store the results of its Jobs, but neither claims a Job nor decides a
 * schedule. It scans no Jobs.
 */
export const fence = (schema: string): PostgresMigration => ({
  marker: "has_fence",
  statements: [
    refuseOlderClaims(schema, "[1-9]|1[01]"),
    `create function ${schema}.refuse_older_release() returns trigger language plpgsql
      as ${REFUSE}`,
    // Only a decision or an edit sets `runs`, so the end of a run does not fire this trigger.
    `create trigger refuse_older_release after update of runs on ${schema}.schedules for each row
      when (coalesce(current_setting('mesh.routines_version', true), '') = '')
      execute function ${schema}.refuse_older_release()`,
    skipReplicatedSteps(schema),
    // An empty type whose existence shows that this migration was applied.
    `create type ${schema}.has_fence as ()`,
  ],
});

/** PL/pgSQL that replaces the body of `claim` in the routines whose version matches `versions`. */
export const refuseOlderClaims = (schema: string, versions: string): string => `declare
      older oid;
    begin
      for older in select oid from pg_proc
        where pronamespace = '${schema}'::regnamespace and proname ~ '^claim_v(${versions})$'
          and prorettype::regtype::text ~ 'exchange_row_v[0-9]+$'
      loop
        execute format('create or replace function %s(%s) returns %s language plpgsql as %L',
          older::regproc, pg_get_function_arguments(older), pg_get_function_result(older),
          ${REFUSE});
      end loop;
    end`;

/**
 * PL/pgSQL that lets a logical replica ignore a step that its own migration has already recorded.
 * The duplicate key would otherwise stop the replication. The statements are in a block, so that
 * the runner takes no exclusive lock on `steps`, which other migrating processes have read.
 */
const skipReplicatedSteps = (schema: string): string => `begin
      create function ${schema}.skip_recorded_step() returns trigger language plpgsql as $$
      declare
        is_recorded boolean;
      begin
        execute format('select exists (select from %I.steps where step = %s)',
          tg_table_schema, new.step) into is_recorded;
        return case when not is_recorded then new end;
      end $$;
      create trigger skip_recorded_step before insert on ${schema}.steps for each row
        execute function ${schema}.skip_recorded_step();
      alter table ${schema}.steps enable replica trigger skip_recorded_step;
    end`;
