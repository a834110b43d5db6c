import { JOB_VIEW } from "./011-turns.ts";
import type { Migration } from "./upgrade.ts";

const field = (name: string): string => `json_extract(value, '$.${name}')`;

/** Makes `mesh_job_view` show the first start of an attempt that has waited, not its resumption. */
export const firstStart: Migration = {
  statements: [
    "drop view if exists mesh_job_view",
    JOB_VIEW.replace(
      `min(${field("startedAt")})`,
      () => `min(coalesce(${field("firstStartedAt")}, ${field("startedAt")}))`,
    ),
  ],
};
