import type { PostgresMigration } from "../base/upgrade.ts";

/**
 * Indexes the Jobs that are queued again after an attempt. A Job that succeeds at its first attempt
 * never enters the index.
 */
export const requeued = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "has_jobs_requeued",
  locks: ["jobs"],
  statements: [
    `create index jobs_requeued on ${schema}.jobs (work, due_at)
      where history is not null and due_at is not null and worker is null`,
    // An empty type whose existence shows that this migration was applied. An index would not do,
    // because an operator may drop it.
    `create type ${schema}.has_jobs_requeued as ()`,
  ],
});
