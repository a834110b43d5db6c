import type { PostgresMigration } from "../base/upgrade.ts";

/** Adds the roll-ups behind the dashboard's charts, and indexes cancelled Jobs for its list. */
export const rollups = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "rollups_pkey",
  locks: ["jobs"],
  statements: [
    `create table ${schema}.rollups (
      step_ms int not null,
      at bigint not null,
      work text not null,
      tally text not null,
      primary key (step_ms, at, work)) with (fillfactor = 70)`,
    `create index jobs_cancelled on ${schema}.jobs (created_at, work, namespace)
      where status = 'cancelled'`,
  ],
});
