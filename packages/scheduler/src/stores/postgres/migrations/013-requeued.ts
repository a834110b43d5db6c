import type { PostgresMigration } from "./script.ts";

/** Indexes the Jobs that are queued again. One that succeeds at its first attempt has no entry. */
export const requeued = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "has_jobs_requeued",
  locks: ["jobs"],
  statements: [
    `create index jobs_requeued on ${schema}.jobs (work, due_at)
      where history is not null and due_at is not null and worker is null`,
    // Only the marker: a type, because an operator may drop an index.
    `create type ${schema}.has_jobs_requeued as ()`,
  ],
});
