// SQL for the retention of a finished Job, for the deletion of expired Jobs and for `enqueue`.

import { APPLIED_DAYS_PREFIX, KEEP_DAYS_PREFIX, SHARE_MS } from "../../settings.ts";

/**
 * Casts a text column to JSON, with each Unicode escape replaced by a harmless one, because
 * PostgreSQL rejects the escapes of NUL and of lone surrogates. The fields that expiry reads
 * contain no such escape, and after an escaped backslash only a letter changes.
 */
export const json = (column: string): string =>
  String.raw`replace(${column}, E'\\u', E'\\n')::json`;

/** A finished Job's own retention, or null if `keepDays` applies. */
export const TTL_MS = `case when strpos(spec, '"ttlSecondsAfter') > 0 then 1000 * coalesce(
    ${json("spec")} ->> case status
      when 'succeeded' then 'ttlSecondsAfterSucceeded'
      when 'failed' then 'ttlSecondsAfterFailed' end,
    ${json("spec")} ->> 'ttlSecondsAfterFinished')::bigint end`;

/**
 * An SQL condition: a stored period of `keepDays` keeps the finished Job `job` at the time `now`,
 * whatever expiry it has stored. A period counts only if its process may have run after the Job
 * ended, so one that was lowered before has no effect.
 */
export const isKeptByPeriod = (job: string, settings: string, now: string): string => `exists (
      select from ${settings} s,
        lateral (select case when s.name in ('${KEEP_DAYS_PREFIX}' || ${job}.status,
            '${APPLIED_DAYS_PREFIX}' || ${job}.status)
          then s.value::float8 * 86400000 end as keep_ms,
          coalesce(${job}.ended_at,
            (${json(`${job}.history`)} -> 'job' ->> 'completedAt')::bigint) as finished_at) kept
      where ${TTL_MS} is null and finished_at + keep_ms > ${now}
        and s.expires_at - keep_ms + ${SHARE_MS} >= finished_at)`;
