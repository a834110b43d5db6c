// The option `keepDays`. A process that sets a period above its default stores that, and one that
// does not set it adopts the longest stored one, so a script never deletes what its service keeps.
// A process that deletes Jobs also stores the periods that it applies, for `enqueue` in SQL.

import type { Instant } from "@mesh/input";
import type { KeepDays } from "../model/writes.ts";
import type { WorkerRuntime } from "../runtime/context.ts";
import {
  APPLIED_DAYS_PREFIX,
  KEEP_DAYS_PREFIX,
  SHARE_MS,
  type SharedSetting,
} from "../stores/settings.ts";

const DAY_MS = 86_400_000;

const DEFAULT_DAYS = { cancelled: 7, succeeded: 7, failed: 7, ledger: 90, evidence: 30 } as const;

type Subject = keyof typeof DEFAULT_DAYS;
const SUBJECTS = Object.keys(DEFAULT_DAYS) as readonly Subject[];

/** The retention of Jobs and of the history of schedules, with defaults for what `days` lacks. */
export function periodsOf(days: KeepDays): Pick<WorkerRuntime, "retention" | "keep"> {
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
 * Stores this process's settings and adopts the others' periods, at most hourly. Call it before
 * deleting anything. A stored period lapses when no process has renewed it for that long.
 */
export async function shareKeepDays(runtime: WorkerRuntime): Promise<void> {
  const { store, ownDays, retention, keep } = runtime;
  const now = store.now();
  if (Math.abs(now - (sharedAt.get(keep) ?? -Infinity)) < SHARE_MS) return;
  const stored = await store.settings.list();
  const days = { ...ownDays };
  for (const subject of SUBJECTS) {
    const asked = stored.filter(({ name }) => name === settingOf(subject));
    if (asked.length > 0) days[subject] ??= Math.max(...asked.map(({ value }) => Number(value)));
  }
  await store.settings.save([...runtime.ownSettings(), ...appliedPeriods(days, now)]);
  const periods = periodsOf(days);
  Object.assign(retention, periods.retention);
  Object.assign(keep, periods.keep);
  sharedAt.set(keep, now);
}

/** The periods that exceed their defaults, as the settings to store at `now`. */
export const raisedPeriods = (days: KeepDays, now: Instant): readonly SharedSetting[] =>
  SUBJECTS.flatMap((subject) => {
    const own = days[subject] ?? 0;
    const expiresAt = now + Math.round(own * DAY_MS);
    return own > DEFAULT_DAYS[subject]
      ? { name: settingOf(subject), value: `${own}`, expiresAt }
      : [];
  });

/** The periods of finished Jobs, including defaults and adopted ones. Only SQL reads these. */
const appliedPeriods = (days: KeepDays, now: Instant): readonly SharedSetting[] =>
  (["cancelled", "succeeded", "failed"] as const).map((status) => {
    const applied = days[status] ?? DEFAULT_DAYS[status];
    const expiresAt = now + Math.round(applied * DAY_MS);
    return { name: APPLIED_DAYS_PREFIX + status, value: `${applied}`, expiresAt };
  });

const settingOf = (subject: Subject): string => KEEP_DAYS_PREFIX + subject;
