// The functions behind the operations that every Job needs. Each protects itself as a transaction
// block around it would, so that a call is one statement.

import { jobStatements } from "../../sql/job-statements.ts";
import { GUARD, PINNED_PLAN, postgresDialect } from "../dialect.ts";
import { CLAIM, CLAIMED_ROWS } from "./claim-routines.ts";
import { refuseOtherSchema } from "./maintenance-routines.ts";
import { versioned } from "./routine-version.ts";

export const ENQUEUE = versioned("enqueue");
export const ENQUEUE_NEW = versioned("enqueue_new");
export const EXCHANGE = versioned("exchange");
export const OPERATIONS = [ENQUEUE, ENQUEUE_NEW, EXCHANGE];

/** The SQLSTATE with which a function asks to be called again in a transaction block. */
export const NEEDS_BLOCK = "MSH02";

export const operationFunctions = (schema: string): readonly string[] =>
  [enqueue, enqueueNew, exchange].map((create) => create(schema));

/** The first parameters of each function. */
const CALL = "called_schema text, lock_ms int, statement_ms int, call_id bigint";

/**
 * A function can set neither its isolation level nor its statement timeout. So it refuses defaults
 * that would harm it, and takes a lock by which its caller can find and cancel it.
 */
const protect = (schema: string): string => `${refuseOtherSchema(schema, "called_schema")};
    if current_setting('transaction_isolation') <> 'read committed'
      -- After SET ROLE, the caller may not cancel its own backends.
      or current_user <> session_user
      or extract(epoch from current_setting('statement_timeout')::interval) * 1000
        between 1 and statement_ms - 1
    then
      raise sqlstate '${NEEDS_BLOCK}' using message =
        'the isolation level, timeout or role needs a transaction block: the scheduler retries';
    end if;
    perform set_config('lock_timeout', lock_ms::text, true), pg_advisory_xact_lock_shared(call_id)`;

const statementsOf = (schema: string) =>
  jobStatements(postgresDialect((name) => `${schema}.${name}`));

/** A statement that SQLite runs too, with names for its parameters. */
const withArguments = (statement: string, ...names: readonly string[]): string =>
  statement.replaceAll(GUARD, "").replace(/\$(\d+)/g, (_, position) => String(names[position - 1]));

/** A list with one value on each line, and a hyphen for null: see `../batch-writes.ts`. */
const strings = (list: string): string => `string_to_array(${list}, e'\\n', '-')`;
const numbers = (list: string): string => `${strings(list)}::bigint[]`;

/** Returns the Jobs whose ids were free. */
const enqueue = (schema: string): string => `create or replace function ${schema}.${ENQUEUE}(
    ${CALL}, batch text)
  returns table (namespace text, id text)
  language plpgsql as $$
  #variable_conflict use_column
  begin
    ${protect(schema)};
    return query ${withArguments(statementsOf(schema).insert, "batch")};
  end $$`;

/** For Jobs with generated ids and without flow control. */
const enqueueNew = (schema: string): string => `create or replace function ${schema}.${ENQUEUE_NEW}(
    ${CALL}, namespaces text, ids text, works text, specs text, runs text,
    created_ats text, due_ats text, wake_ats text)
  returns void
  language plpgsql as $$
  begin
    ${protect(schema)};
    insert into ${schema}.jobs (
      namespace, id, work, spec, run, created_at, due_at, wake_at, version, status)
    select *, 1, 'pending'
    from unnest(${strings("namespaces")}, ${strings("ids")}, ${strings("works")},
      ${strings("specs")}, ${strings("runs")},
      ${numbers("created_ats")}, ${numbers("due_ats")}, ${numbers("wake_ats")});
  end $$`;

/**
 * Stores the first-attempt successes of `succeeded_on` and the other `writes`, gives leases to the
 * `started` successors, and claims. Its first row reports what was stored.
 */
function exchange(schema: string): string {
  const { update, leaseStarted } = statementsOf(schema);
  const settings = Object.entries(PINNED_PLAN).map(([name, value]) => `set ${name} = ${value}`);
  return `create or replace function ${schema}.${EXCHANGE}(
    ${CALL}, succeeded_on text, namespaces text, ids text, created_ats text, versions text,
    claimed_ats text, ended_ats text, wake_ats text, results text,
    writes text = null, started text = null, lease_end bigint = null, request jsonb = null)
  returns ${CLAIMED_ROWS}
  language plpgsql ${settings.join(" ")} as $$
  #variable_conflict use_column
  declare
    completed json;
    updated json;
    leased json;
  begin
    ${protect(schema)};
    if succeeded_on is not null then
      with stored as (
        update ${schema}.jobs j
        set version = i.version,
          status = 'succeeded',
          worker = succeeded_on,
          claimed_at = i.claimed_at,
          ended_at = i.ended_at,
          wake_at = i.wake_at,
          result = i.result,
          due_at = null,
          lease_expires_at = null,
          remote_state = null,
          reserved_until = null
        from unnest(${strings("namespaces")}, ${strings("ids")}, ${numbers("created_ats")},
            ${numbers("versions")}, ${numbers("claimed_ats")}, ${numbers("ended_ats")},
            ${numbers("wake_ats")}, ${strings("results")})
          with ordinality as i(
            namespace, id, created_at, version, claimed_at, ended_at, wake_at, result, n)
        where j.namespace = i.namespace and j.id = i.id
          and j.created_at + 0 = i.created_at and j.version = i.version - 1
          and coalesce(j.worker, succeeded_on) = succeeded_on
        returning i.n)
      select json_agg(n - 1) into completed from stored;
    end if;
    if writes is not null then
      with stored as (${withArguments(update, "writes")})
      select json_agg(stored) into updated from stored;
    end if;
    if started is not null then
      with stored as (${withArguments(leaseStarted, "started", "lease_end")})
      select json_agg(stored) into leased from stored;
    end if;
    report := json_build_object('completed', coalesce(completed, '[]'),
      'updated', coalesce(updated, '[]'), 'leased', coalesce(leased, '[]'));
    return next;
    if request is not null then
      return query select * from ${schema}.${CLAIM}(request);
    end if;
  end $$`;
}
