/**
 * Since when a schedule has been overdue, or `undefined` if it is not: it is once its evaluation is
 * `graceMs` late. `pausedUntil` is the end of the latest pause of all schedules, before which no
 * evaluation is expected. Instants are epoch milliseconds.
 */
export function overdueSince(
  schedule: {
    readonly dueAt: number | null | undefined;
    readonly pausedUntil?: number | null | undefined;
  },
  { now, graceMs }: { readonly now: number; readonly graceMs: number },
): number | undefined {
  const expectedAt = Math.max(schedule.dueAt ?? Infinity, schedule.pausedUntil ?? -Infinity);
  return expectedAt <= now - graceMs ? expectedAt : undefined;
}
