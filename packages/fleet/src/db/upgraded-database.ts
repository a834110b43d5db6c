import type { JobKey } from "@mesh/scheduler/control-plane";
import { dialectOf } from "./dialect.ts";
import type { Database } from "./tables.ts";

// What stays different in a database that was upgraded from release 938587e.

/** That release identified Jobs by UUID. Agents, containers and users still know them by it. */
export const isFormat1Id = (id: string): boolean =>
  /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(id);

export function isUpgraded(database: Database): Promise<boolean> {
  return dialectOf(database).isUpgraded(database.exec);
}

/** The key under which the upgrade stored the Job with this UUID. */
export async function format1KeyOf(database: Database, id: string): Promise<JobKey | undefined> {
  if (!(await isUpgraded(database))) return undefined;
  const text = "select namespace, stored_id as id from mesh_format1_jobs where id = $1";
  const [row] = await database.exec(text, [id]);
  return row as JobKey | undefined;
}
