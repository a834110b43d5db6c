import type { Migration } from "./upgrade.ts";

/** Adds the settings that processes share, and what each worker declares. */
export const declarations: Migration = {
  statements: [
    `create table mesh_shared_settings (
      name text not null,
      value text not null,
      expires_at integer not null,
      primary key (name, value))`,
    "alter table mesh_workers add column declares text",
  ],
};
