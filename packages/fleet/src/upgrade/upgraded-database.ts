import type { Database, JobKey } from "@mesh/scheduler/engine";
import type { FleetSettings } from "../fleet.ts";
import type { OutputLimits } from "../jobs/logs.ts";
import type { ServerConfig } from "../server/config.ts";

// What stays different in a database that was upgraded from release 938587e.

/** The longest retention that can be configured. */
export const UNLIMITED_DAYS = 100_000;

/** That release identified Jobs by UUID. Agents, containers and users still know them by it. */
export const isFormat1Id = (id: string): boolean =>
  /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(id);

export async function isUpgraded({ isPostgres, run }: Database): Promise<boolean> {
  if (isPostgres) return false;
  const tables = await run("select 1 from sqlite_master where name = 'mesh_format1_jobs'", []);
  return tables.length > 0;
}

/** The key under which the upgrade stored the Job with this UUID. */
export async function format1KeyOf(database: Database, id: string): Promise<JobKey | undefined> {
  if (!(await isUpgraded(database))) return undefined;
  const text = "select namespace, stored_id as id from mesh_format1_jobs where id = $1";
  const [row] = await database.run(text, [id]);
  return row as JobKey | undefined;
}

/** That release deleted no history by age, so only limits that the operator has set apply. */
export function upgradedRetention(
  { keepDays = {}, output = {} }: ServerConfig,
  limits: OutputLimits,
): Pick<FleetSettings, "keepDays" | "output"> {
  const { jobs = UNLIMITED_DAYS, ledger = UNLIMITED_DAYS, evidence = UNLIMITED_DAYS } = keepDays;
  const { days = Math.max(jobs, limits.days) } = output;
  return { keepDays: { jobs, ledger, evidence }, output: { ...limits, days } };
}
