import type { Migration } from "./upgrade.ts";

/** Indexes Jobs for `counts()` and for the filters of `jobs()`. */
export const jobCounts: Migration = {
  statements: [
    "create index mesh_jobs_by_status on mesh_jobs (status, work, namespace, created_at)",
    `create index mesh_jobs_by_group on mesh_jobs (group_key, created_at, status, work)
      where group_key <> ''`,
  ],
};
