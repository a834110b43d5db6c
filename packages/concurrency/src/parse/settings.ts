import { checkTiming, type ZoneSource } from "@mesh/cron";
import { type Diagnostic, problem } from "@mesh/input";
import type { ScheduleSpec } from "../model/spec.ts";

/** The errors of a new spec whose fields have the right types. A stored spec may have them. */
export function checkSettings(spec: ScheduleSpec, zones?: ZoneSource): Diagnostic[] {
  const problems = [...checkTiming(spec, { zones })];
  if (spec.startingDeadlineSeconds !== 0) return problems;
  const message = "with startingDeadlineSeconds 0, every occurrence would be too late to start";
  const help = "remove it to have no deadline, or allow some time, such as 60";
  const pointer = "/startingDeadlineSeconds";
  return [...problems, problem("schedule.zero-deadline", pointer, message, { help })];
}
