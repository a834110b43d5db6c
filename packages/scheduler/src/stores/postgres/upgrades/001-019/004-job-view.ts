/** Part of migration 4: the view of Jobs that docs/library/sql.md describes. */
export const createJobView = (schema: string): string => `create view ${schema}.job_view as
  select
    j.namespace,
    j.id,
    j.work,
    j.status,
    parsed.spec -> 'input' as input,
    coalesce(jsonb_array_length(jsonb_path_query_array(parsed.history, '$.tasks[*].startedAt')), 0)
      + (claim.started_at is not null)::int as attempts,
    (select coalesce(
        task ->> 'message', task ->> 'failureReason', 'exit code ' || (task ->> 'exitCode'))
      from jsonb_array_elements(parsed.history -> 'tasks') with ordinality as tasks (task, number)
      where task ->> 'actualStatus' = 'failed' or task ->> 'exitCode' <> '0'
      order by number desc
      limit 1) as last_error,
    parsed.history #>> '{job,reason}' as reason,
    s.name as schedule,
    ${timestamp("(parsed.run ->> 'scheduledAt')::numeric")} as scheduled_at,
    ${timestamp("j.created_at")} as created_at,
    ${timestamp("case when j.worker is null then j.due_at end")} as due_at,
    ${timestamp(`coalesce(
      jsonb_path_query_first(parsed.history, '$.tasks[*].startedAt')::numeric,
      claim.started_at)`)} as started_at,
    ${timestamp(`coalesce(
      j.ended_at,
      (parsed.history #>> '{job,completedAt}')::numeric)`)} as finished_at,
    coalesce(j.worker, parsed.history #>> '{tasks,-1,nodeId}') as worker,
    ${timestamp("j.lease_expires_at")} as lease_expires_at
  from ${schema}.jobs j
  left join ${schema}.schedules s on s.uid = j.schedule_uid
  cross join lateral (select
    ${jsonb("j.spec")} as spec,
    ${jsonb("j.history")} as history,
    ${jsonb("j.run")} as run) parsed
  -- An attempt that is not in the history yet. A remote assignment is pending until it starts.
  cross join lateral (select
    case when j.status <> 'pending' then j.claimed_at end as started_at) claim`;

const timestamp = (epochMs: string): string => `to_timestamp(${epochMs} / 1000.0)::timestamptz(3)`;

/**
 * Casts a text column to `jsonb`. That type rejects the escapes of NUL and of lone surrogates (the
 * only surrogates that `JSON.stringify` escapes), so these become literal text. Escaped backslashes
 * are respelled first, so that every remaining backslash starts an escape.
 */
const jsonb = (column: string): string =>
  String.raw`replace(replace(replace(${column},
      E'\\\\', E'\\u005c'), E'\\u0000', E'\\\\u0000'), E'\\ud', E'\\\\ud')::jsonb`;
