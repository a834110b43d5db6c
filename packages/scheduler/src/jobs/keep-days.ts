// The option `keepDays`. A process that sets a period above its default stores that, and one that
// does not set it adopts the longest stored one, so a script never deletes what its service keeps.

import type { Instant } from "@mesh/input";
import { inNeutralContext } from "../model/neutral-context.ts";
import type { KeepDays } from "../model/writes.ts";
import type { Runtime } from "../runtime/context.ts";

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
export async function shareKeepDays(runtime: Runtime): Promise<void> {
  const { store, ownDays, retention, keep } = runtime;
  const now = store.now();
  if (Math.abs(now - (sharedAt.get(keep) ?? -Infinity)) < SHARE_MS) return;
  const stored = (await store.sweeps.positions(SETTINGS)).filter((one) => one.startedAt > now);
  const days = { ...ownDays };
  for (const subject of SUBJECTS) {
    const asked = stored.filter((one) => one.subject.startsWith(subject));
    if (asked.length > 0) days[subject] ??= Math.max(...asked.map((one) => one.throughAt / DAY_MS));
  }
  await storePeriods(runtime);
  const periods = periodsOf(days);
  Object.assign(retention, periods.retention);
  Object.assign(keep, periods.keep);
  sharedAt.set(keep, now);
}

/**
 * Returns a function that stores this process's periods after `opened`, at most hourly. It serves a
 * process that only enqueues, and so never calls `shareKeepDays`. It never rejects, because the
 * process may have a read-only role.
 */
export function periodRenewer(
  runtime: Runtime,
): (opened: Promise<void>) => Promise<void> | undefined {
  if (raisedPeriods(runtime.ownDays).length === 0) return () => undefined;
  let renewedAt = -Infinity;
  return (opened) => {
    const now = runtime.store.now();
    if (Math.abs(now - renewedAt) < SHARE_MS) return undefined;
    renewedAt = now;
    const save = (): Promise<void> => storePeriods(runtime).catch(() => undefined);
    const retryAtNextCall = (): void => {
      renewedAt = -Infinity;
    };
    return inNeutralContext(() => opened.then(save, retryAtNextCall));
  };
}

/** The periods that exceed their defaults, in milliseconds. */
const raisedPeriods = (days: KeepDays): readonly (readonly [Subject, number])[] =>
  SUBJECTS.flatMap((subject) => {
    const own = days[subject] ?? 0;
    return own > DEFAULT_DAYS[subject] ? [[subject, Math.round(own * DAY_MS)] as const] : [];
  });

/**
 * Stores each raised period as a row of `sweeps`. Its `startedAt` is when the period lapses,
 * because rows are purged by that column.
 */
async function storePeriods({ store, ownDays }: Runtime): Promise<void> {
  const now = store.now();
  for (const [subject, keepMs] of raisedPeriods(ownDays)) {
    const row = { subject: `${subject} ${keepMs}`, startedAt: now + keepMs, throughAt: keepMs };
    await store.sweeps.save(SETTINGS, row, now);
  }
}
