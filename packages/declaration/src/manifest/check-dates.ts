import { checkSchedule } from "@mesh/concurrency";
import type { ZoneSource } from "@mesh/cron";
import type { Diagnostic, When } from "@mesh/input";
import type { Manifest } from "../model/manifest.ts";

const DATED = ["timing.never", "schedule.clock-change", "schedule.dialect-clock-change"];

/**
 * The warnings of `checkSchedule` that depend on the current date, for a CronJob from
 * `parseManifest`: the schedule has no future occurrence, or a clock change affects one.
 */
export function checkManifestDates(
  manifest: Manifest,
  options: { readonly now: When; readonly zones?: ZoneSource | undefined },
): readonly Diagnostic[] {
  if (manifest.kind !== "CronJob") return [];
  const { kind: _, jobTemplate: __, ...schedule } = manifest;
  return checkSchedule(schedule, options).filter(
    ({ code, severity }) => severity === "warning" && DATED.includes(code),
  );
}
