import type { Migration } from "./upgrade.ts";

/** Adds the keys and owners of schedules. */
export const scheduleKeys: Migration = {
  statements: [
    "alter table mesh_schedules add column declared_name text",
    "alter table mesh_schedules add column key text",
    "alter table mesh_schedules add column owner text",
    `create index mesh_schedules_declared on mesh_schedules
      (coalesce(declared_name, name), namespace, name)
      where deleted_at is null`,
  ],
};
