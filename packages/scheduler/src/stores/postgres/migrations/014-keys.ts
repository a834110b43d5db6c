import { FUNCTIONS, routines } from "./routines.ts";
import type { PostgresMigration } from "./script.ts";

/** Gives turns a key, and one index for their order. */
export const keys = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "turns_pkey",
  locks: ["jobs", "handlers", "work_pauses", "job_counts", "turns"],
  statements: [
    // With these defaults, release 2726143 reads a group's Jobs and leases from their start. With
    // `xid`, the key stays unique after the sequence has restarted.
    `alter table ${schema}.turns
      add column only_for text[],
      alter column first_rank set default ${Number.MIN_SAFE_INTEGER},
      alter column first_due_at set default ${Number.MIN_SAFE_INTEGER},
      alter column first_seq set default 0,
      alter column first_leased set default 0,
      add primary key (work, group_key, seq, xid),
      replica identity default`,
    `create index turns_in_order on ${schema}.turns (work, ready_at, seq)`,
  ],
  functions: FUNCTIONS,
  routines: routines(schema),
});
