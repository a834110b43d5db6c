import type { PostgresMigration } from "./base/upgrade.ts";

/** Adds the flag by which `waitFor` asks for a notification when a Job ends. It rewrites no row. */
export const notifiesEnd = (schema: string): PostgresMigration => ({
  marker: "has_notifies_end",
  statements: [
    `alter table ${schema}.jobs add column notifies_end boolean not null default false`,
    // An empty type whose existence shows that this migration was applied.
    `create type ${schema}.has_notifies_end as ()`,
  ],
});
