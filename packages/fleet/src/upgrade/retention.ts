import type { FleetSettings, OutputLimits } from "../model/settings.ts";
import type { ServerConfig } from "../server/config.ts";

/** The longest retention that can be configured. */
export const UNLIMITED_DAYS = 100_000;

/** Release 938587e deleted no history by age, so only limits that the operator has set apply. */
export function upgradedRetention(
  { keepDays = {}, output = {} }: ServerConfig,
  limits: OutputLimits,
): Pick<FleetSettings, "keepDays" | "output"> {
  const { jobs = UNLIMITED_DAYS, ledger = UNLIMITED_DAYS, evidence = UNLIMITED_DAYS } = keepDays;
  const { days = Math.max(jobs, limits.days) } = output;
  return { keepDays: { jobs, ledger, evidence }, output: { ...limits, days } };
}
