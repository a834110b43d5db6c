import type { PostgresMigration } from "./base/upgrade.ts";

/** Adds the limits that single groups have of their own. The column `work` is the queue. */
export const groupLimits = (schema: string): PostgresMigration => ({
  marker: "group_limits",
  statements: [
    `create table ${schema}.group_limits (
      work text not null,
      group_key text collate "C" not null,
      concurrency int,
      starts int,
      per_seconds float8,
      primary key (work, group_key))`,
    // Both indexes are partial, so that only the primary key fits the lookup of a claim.
    `create index group_limits_rates on ${schema}.group_limits (work) where starts is not null`,
    `create index group_limits_by_name on ${schema}.group_limits (work, substr(group_key, 6))
      where length(group_key) > 0`,
  ],
});
