import type { Migration } from "./upgrade.ts";

/**
 * Keeps every release up to 0.5.0 from starting, because it records a step. That step is 14, since
 * the two migrations before it record none.
 */
export const lockOut: Migration = {
  statements: [
    // Only release 2726143 (preview 4) needed this trigger.
    "drop trigger if exists mesh_keep_child",
    // Shows that this migration was applied when `mesh_steps` is empty. The table has one row.
    "create index mesh_has_lock_out on mesh_pauses (id)",
  ],
};
