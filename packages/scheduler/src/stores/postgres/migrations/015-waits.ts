import { FUNCTIONS, routines } from "./routines.ts";
import type { PostgresMigration } from "./script.ts";

/** Adds children, and the notices that wake a waiting Job. It rewrites no row of a Job. */
export const waits = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "notices",
  locks: ["jobs", "handlers", "work_pauses", "job_counts", "job_data", "dependencies"],
  tables: ["notices"],
  statements: [
    `alter table ${schema}.jobs
      add column parent_id text collate "C",
      add column parent_call text collate "C",
      add column has_waits boolean not null default false`,
    `create index jobs_children on ${schema}.jobs (parent_id, namespace, status, parent_call)
      where parent_id is not null`,
    `create table ${schema}.notices (
      namespace text not null,
      id text not null,
      cause text not null,
      token text collate "C" not null default gen_random_uuid(),
      primary key (token))`,
  ],
  functions: FUNCTIONS,
  routines: routines(schema),
});
