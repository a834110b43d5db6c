import type { PostgresMigration } from "./script.ts";

/** Adds what lets background work read only what has changed. It scans no Jobs. */
export const upkeep = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "sweeps",
  locks: ["jobs", "job_counts", "turns"],
  tables: ["sweeps"],
  statements: [
    `create table ${schema}.sweeps (
      settings text not null,
      status text not null,
      started_at bigint not null,
      through_at bigint not null,
      primary key (settings, status))`,
    `create index job_counts_merged on ${schema}.job_counts (namespace, work, status)
      where written_at = '-infinity'`,
  ],
});
