import type { PostgresMigration } from "../base/upgrade.ts";

/** SQL expressions on a row of `requests`. */
const REQUEST = {
  /** The due time of the Job that the request will become. */
  dueAt: `greatest(called_at, (options::jsonb ->> 'startAt')::numeric,
    called_at + (options::jsonb ->> 'delaySeconds')::numeric * 1000)`,
  group: "(options::jsonb ->> 'group')",
  /**
   * The `unique_key` of the Job that the request will become. For a long key, the SQL call has
   * stored a digest, which is used instead.
   */
  key: `('unique:' || namespace
    || coalesce('#' || (options::jsonb ->> 'digest'), '/' || (options::jsonb ->> 'unique')))`,
} as const;

/**
 * Indexes the unconverted SQL calls in `requests` for counts, claims and enqueues. It also adds
 * `place`, a number from the sequence of `jobs` that preserves the enqueue order of a group. Every
 * new request gets a `place`, but an existing one only if it has a group.
 */
export const requestLookups = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "requests_have_places",
  locks: ["requests"],
  statements: [
    `alter table ${schema}.requests add column place bigint`,
    // This sequence is never used: its existence shows that the migration added `place`. An index
    // would not do, because an operator may drop it.
    `create sequence ${schema}.requests_have_places owned by ${schema}.requests.place`,
    `update ${schema}.requests r set place = numbered.place
      from (select address, nextval('${schema}.jobs_seq_seq') as place
        from (select ctid as address from ${schema}.requests
          where ${REQUEST.group} is not null order by seq) in_order) numbered
      where r.ctid = numbered.address`,
    // A column default also covers calls of the old function that wait for this migration's lock.
    `alter table ${schema}.requests
      alter column place set default nextval('${schema}.jobs_seq_seq')`,
    `create index requests_of_handler on ${schema}.requests (name, (${REQUEST.dueAt}), seq)
      where kind = 'job'`,
    `create index requests_of_group on ${schema}.requests (name, namespace, ${REQUEST.group}, place)
      where ${REQUEST.group} is not null`,
    `create index requests_of_key on ${schema}.requests (name, ${REQUEST.key}, seq)
      where ${REQUEST.key} is not null`,
  ],
});
