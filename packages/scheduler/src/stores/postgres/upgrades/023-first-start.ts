import { replaceJobView } from "./001-019/011-turns.ts";
import type { PostgresMigration } from "./base/upgrade.ts";

const firstOf = (field: string): string =>
  `jsonb_path_query_first(parsed.history, '$.tasks[*].${field}')::numeric`;

/** Makes `job_view` show the first start of an attempt that has waited, not its resumption. */
export const firstStart = (schema: string): PostgresMigration => ({
  marker: "has_first_start",
  locks: ["job_view"],
  statements: [
    replaceJobView(schema).replace(
      firstOf("startedAt"),
      () => `least(${firstOf("firstStartedAt")}, ${firstOf("startedAt")})`,
    ),
    // An empty type whose existence shows that this migration was applied.
    `create type ${schema}.has_first_start as ()`,
  ],
});
