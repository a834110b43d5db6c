const timestamp = (epochMs: string): string =>
  `strftime('%Y-%m-%dT%H:%M:%fZ', ${epochMs} / 1000.0, 'unixepoch')`;

/**
 * Turns the JSON escapes of NUL and of lone surrogates into literal text: decoded, they would
 * truncate a string or make it invalid UTF-8. Escaped backslashes are respelled first.
 */
const printable = (json: string): string =>
  `replace(replace(replace(${json}, '\\\\', '\\u005c'), '\\u0000', '\\\\u0000'), '\\ud', '\\\\ud')`;

/**
 * Part of migration 4: the view of Jobs that docs/library/sql.md describes. It avoids the `->`
 * operator, because SQLite before 3.38 cannot open a database whose schema contains one.
 */
export const CREATE_JOB_VIEW = `create view mesh_job_view as
  select
    j.namespace,
    j.id,
    j.work,
    j.status,
    case when json_valid(j.spec) and json_type(j.spec, '$.input') is not null
      then substr(j.input_pair, 2, length(j.input_pair) - length('[,null]')) end as input,
    (select count(json_extract(value, '$.startedAt')) from json_each(j.history, '$.tasks'))
      + (j.claim_started_at is not null) as attempts,
    (select coalesce(
        json_extract(${printable("value")}, '$.message'),
        json_extract(value, '$.failureReason'),
        'exit code ' || json_extract(value, '$.exitCode'))
      from json_each(j.history, '$.tasks')
      where json_extract(value, '$.actualStatus') = 'failed'
        or json_extract(value, '$.exitCode') <> 0
      order by key desc
      limit 1) as last_error,
    json_extract(j.history, '$.job.reason') as reason,
    s.name as schedule,
    ${timestamp("json_extract(j.run, '$.scheduledAt')")} as scheduled_at,
    ${timestamp("j.created_at")} as created_at,
    ${timestamp("j.due_at")} as due_at,
    ${timestamp(`coalesce(
      (select min(json_extract(value, '$.startedAt')) from json_each(j.history, '$.tasks')),
      j.claim_started_at)`)} as started_at,
    ${timestamp(`coalesce(
      j.ended_at,
      json_extract(j.history, '$.job.completedAt'))`)} as finished_at,
    coalesce(j.worker, json_extract(j.history, '$.tasks[#-1].nodeId')) as worker,
    ${timestamp("j.lease_expires_at")} as lease_expires_at
  from (
    select *,
      -- With two paths the result is JSON text, [input,null], even for a string or a boolean.
      json_extract(spec, '$.input', '$[0]') as input_pair,
      -- An attempt that is not in the history yet. A remote assignment is pending until it starts.
      case when status <> 'pending' then claimed_at end as claim_started_at
    from mesh_jobs) j
  left join mesh_schedules s on s.uid = j.schedule_uid`;
