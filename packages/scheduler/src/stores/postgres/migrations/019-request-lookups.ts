import type { PostgresMigration } from "./script.ts";

/** Expressions on a row of `requests`. A statement must repeat one to use its index. */
export const REQUEST = {
  /** When its Job is due. */
  dueAt: `greatest(called_at, (options::jsonb ->> 'startAt')::numeric,
    called_at + (options::jsonb ->> 'delaySeconds')::numeric * 1000)`,
  group: "(options::jsonb ->> 'group')",
  /** The `unique_key` of its Job. The call adds the digest of a long key. */
  key: `('unique:' || namespace
    || coalesce('#' || (options::jsonb ->> 'digest'), '/' || (options::jsonb ->> 'unique')))`,
} as const;

/**
 * Lets counts, claims and enqueues find the requests that concern them. A request also draws its
 * `place` among the Jobs, which keeps the order of a group.
 */
export const requestLookups = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "requests_have_places",
  locks: ["requests"],
  statements: [
    `alter table ${schema}.requests add column place bigint`,
    // The sequence only marks the column. An index cannot, because an operator may drop it.
    `create sequence ${schema}.requests_have_places owned by ${schema}.requests.place`,
    `update ${schema}.requests r set place = numbered.place
      from (select address, nextval('${schema}.jobs_seq_seq') as place
        from (select ctid as address from ${schema}.requests
          where ${REQUEST.group} is not null order by seq) in_order) numbered
      where r.ctid = numbered.address`,
    // A default also reaches the calls that wait for this migration's lock.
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
