// The option `keepDays`. A process that sets a period above its default stores that, and one that
// does not set it adopts the longest stored one, so a script never deletes what its service keeps.

import type { Instant } from "@mesh/input";
import type { KeepDays } from "../model/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import type { SweepPosition } from "../stores/sweeps.ts";

const DAY_MS = 86_400_000;
/** How often a process renews its own periods, and reads those of the others. */
const SHARE_MS = 3_600_000;
/** The key of the stored periods among the positions of sweeps. */
const SETTINGS = "keepDays";

const DEFAULT_DAYS = { cancelled: 7, succeeded: 7, failed: 7, ledger: 90, evidence: 30 } as const;

type Subject = keyof typeof DEFAULT_DAYS;
const SUBJECTS = Object.keys(DEFAULT_DAYS) as readonly Subject[];

/** The retention of Jobs and of the history of schedules, with defaults for what `days` lacks. */
export function periodsOf(days: KeepDays): Pick<Runtime, "retention" | "keep"> {
  const seconds = (subject: Subject): number =>
    Math.round(((days[subject] ?? DEFAULT_DAYS[subject]) * DAY_MS) / 1000);
  // Evidence is found through its ledger row.
  const least = days.ledger === undefined ? seconds("evidence") : 0;
  return {
    retention: {
      jobSeconds: seconds("cancelled"),
      succeededSeconds: seconds("succeeded"),
      failedSeconds: seconds("failed"),
    },
    keep: {
      ledgerMs: Math.max(seconds("ledger"), least) * 1000,
      evidenceMs: seconds("evidence") * 1000,
    },
  };
}

const sharedAt = /* @__PURE__ */ new WeakMap<object, Instant>();

/**
 * Stores this process's periods and adopts the others, at most hourly. Call it before deleting
 * anything. A stored period lapses when no process has renewed it for that long.
 */
export async function shareKeepDays({ store, ownDays, retention, keep }: Runtime): Promise<void> {
  const now = store.now();
  if (Math.abs(now - (sharedAt.get(keep) ?? -Infinity)) < SHARE_MS) return;
  const stored = (await store.sweeps.positions(SETTINGS)).filter((one) => one.startedAt > now);
  const days = { ...ownDays };
  for (const subject of SUBJECTS) {
    const own = ownDays[subject];
    const asked = stored.filter((one) => one.subject.startsWith(subject));
    if (asked.length > 0) days[subject] ??= Math.max(...asked.map((one) => one.throughAt / DAY_MS));
    if (own === undefined || own <= DEFAULT_DAYS[subject]) continue;
    await store.sweeps.save(SETTINGS, positionOf(subject, Math.round(own * DAY_MS), now), now);
  }
  const periods = periodsOf(days);
  Object.assign(retention, periods.retention);
  Object.assign(keep, periods.keep);
  sharedAt.set(keep, now);
}

/** A period as a row of `sweeps`. It starts when it lapses, so it is not purged before then. */
const positionOf = (subject: Subject, keepMs: number, now: Instant): SweepPosition => ({
  subject: `${subject} ${keepMs}`,
  startedAt: now + keepMs,
  throughAt: keepMs,
});
