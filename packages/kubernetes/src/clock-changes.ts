import { engineZones, localTime, timetable, type ZoneSource } from "@mesh/cron";
import type { CronJobManifest } from "@mesh/declaration";
import type { Reporter } from "./reporter.ts";

/** The time from which a schedule is checked, and the zone data to check it with. */
export interface Calendar {
  /** The current time in epoch milliseconds. If absent, clock changes are not checked. */
  readonly now?: number | undefined;
  /** Time zone data; that of the JavaScript engine by default. */
  readonly zones?: ZoneSource | undefined;
}

const MINUTE_MS = 60_000;
/** In twelve years, every date but 29 February falls on each weekday. */
const HORIZON_MS = 12 * 366 * 1440 * MINUTE_MS;

/**
 * Refuses a schedule that runs at other times under `dst: Literal`, which is the rule of
 * Kubernetes. It costs two searches for each clock change, however often the schedule runs.
 */
export function checkClockChanges(
  reporter: Reporter,
  { schedule, dialect, everySeconds, timezone, dst }: CronJobManifest,
  { now, zones = engineZones() }: Calendar,
): void {
  if (now === undefined || timezone === undefined) return;
  if (dst === "Literal" || everySeconds !== undefined) return;
  const here = timetable({ schedule, dialect, timezone, dst }, { zones });
  const there = timetable({ schedule, dialect, timezone, dst: "Literal" }, { zones });
  const zone = zones.findZone(timezone) ?? timezone;
  const offsets = zones.zoneOffsets(zone, { from: now, through: now + HORIZON_MS });
  for (const [index, { at, offsetSeconds }] of offsets.entries()) {
    const jumpMs = (offsetSeconds - (offsets[index - 1]?.offsetSeconds ?? offsetSeconds)) * 1000;
    // The two rules can differ only in the minute after a gap, and while times are repeated.
    const through = at + Math.max(MINUTE_MS, -jumpMs) - 1;
    if (jumpMs === 0 || here.first(at - 1, through) === there.first(at - 1, through)) continue;
    const date = localTime(at, { timeZone: timezone, zones }).local.slice(0, 10);
    const [change, effect] = jumpMs > 0 ? ["skips", "omits"] : ["repeats", "repeats"];
    reporter.refuse("kubernetes.daylight-saving", ["schedule"], {
      message: `Kubernetes ${effect} a run at a time that ${timezone} ${change} on ${date}`,
      found: JSON.stringify(schedule),
      help: "choose a time that no clock change affects, or write dst: Literal to allow that",
    });
    return;
  }
}
