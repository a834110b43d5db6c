import type { PostgresMigration } from "../base/upgrade.ts";

/** Adds the keys and owners of schedules. */
export const scheduleKeys = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "schedules_declared",
  locks: ["schedules"],
  statements: [
    `alter table ${schema}.schedules add column declared_name text`,
    `alter table ${schema}.schedules add column key text`,
    `alter table ${schema}.schedules add column owner text`,
    `create index schedules_declared on ${schema}.schedules
      (coalesce(declared_name, name), namespace, name)
      where deleted_at is null`,
  ],
});
