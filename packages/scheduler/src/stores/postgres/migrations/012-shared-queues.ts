import { backfills, FUNCTIONS, routines } from "./routines.ts";
import type { PostgresMigration } from "./script.ts";

/** Lets handlers share a queue, and an operator override a queue's limits. It touches no Job. */
export const sharedQueues = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "claim_handlers",
  locks: ["jobs", "handlers", "work_pauses", "job_counts"],
  functions: FUNCTIONS,
  statements: [
    `alter table ${schema}.handlers
      add column queue text,
      add column is_queue_only boolean not null default false,
      add column override text`,
    `create index handlers_of_queue on ${schema}.handlers (queue, work) where queue is not null`,
    `alter type ${schema}.claim_state
      add attribute works text[],
      add attribute members text[],
      add attribute has_passed_others boolean`,
    // Only the marker: a type, because an operator may drop an index.
    `create type ${schema}.claim_handlers as ()`,
  ],
  routines: routines(schema),
  backfills: backfills(schema),
});
