import type { CompatibleMigration } from "../compatible-migrations.ts";

/** Adds what lets background work read only what has changed. */
export const upkeep: CompatibleMigration = {
  marker: "mesh_sweeps",
  statements: [
    `create table mesh_sweeps (
      settings text not null,
      status text not null,
      started_at int not null,
      through_at int not null,
      primary key (settings, status))`,
  ],
};
