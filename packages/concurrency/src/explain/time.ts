import { localTime, type ZoneSource } from "@mesh/cron";
import type { Instant } from "@mesh/input";
import { MINUTE } from "../model/window.ts";

/** A shorter delay counts as on time. */
export const LATE_MS = 5_000;

/** Whole seconds in the largest units that fit: `1 h 30 min`. */
export function formatDuration(ms: number): string {
  const seconds = Math.floor(ms / 1000);
  const parts = [
    [Math.floor(seconds / 86_400), "d"],
    [Math.floor(seconds / 3600) % 24, "h"],
    [Math.floor(seconds / 60) % 60, "min"],
    [seconds % 60, "s"],
  ] as const;
  const shown = parts.filter(([value]) => value > 0).map(([value, unit]) => `${value} ${unit}`);
  return shown.join(" ");
}

/** An instant in UTC, followed by its local time if the zone is not UTC. */
export function formatInZone(
  at: Instant,
  timeZone: string | undefined = "UTC",
  zones: ZoneSource | undefined,
): string {
  const utc = formatUtc(at);
  if (timeZone === "UTC") return utc;
  const { local, offset } = localTime(at, { timeZone, zones });
  return `${utc} (${local}${offset})`;
}

/** RFC 3339 in UTC, without seconds and milliseconds if they are zero. */
export function formatUtc(at: Instant): string {
  const text = new Date(at).toISOString();
  if (at % MINUTE === 0) return `${text.slice(0, 16)}Z`;
  return at % 1000 === 0 ? `${text.slice(0, 19)}Z` : text;
}
