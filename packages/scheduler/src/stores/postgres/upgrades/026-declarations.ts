import type { PostgresMigration } from "./base/upgrade.ts";

/** Adds the settings that processes share, and what each worker declares. */
export const declarations = (schema: string): PostgresMigration => ({
  marker: "shared_settings",
  statements: [
    `create table ${schema}.shared_settings (
      name text not null,
      value text not null,
      expires_at bigint not null,
      primary key (name, value))`,
    `alter table ${schema}.workers add column declares text`,
  ],
});
