import type { ScheduleState } from "../edit/schedule.ts";

/**
 * How many milliseconds after each occurrence its run is due: whole seconds, less than
 * `spreadSeconds`. It depends only on that field and the `uid`, so every process agrees.
 */
export function spreadOffsetMs({ uid, spec }: Pick<ScheduleState, "uid" | "spec">): number {
  if (!spec.spreadSeconds) return 0;
  let hash = 0;
  for (let i = 0; i < uid.length; i++) {
    // Multiplicative hashing: ids that differ in one character land far apart.
    hash = Math.imul((hash ^ (hash >>> 15)) + uid.charCodeAt(i), 0x9e3779b1);
  }
  return Math.floor(((hash >>> 0) / 2 ** 32) * spec.spreadSeconds) * 1000;
}
