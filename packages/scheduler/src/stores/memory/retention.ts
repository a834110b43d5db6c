import type { Instant } from "@mesh/input";
import { earliest } from "../../model/collections.ts";
import { isFinished } from "../../model/phase.ts";
import type { KeptRecords, ScheduleRecord } from "../../model/records.ts";
import type { InternalStore } from "../store.ts";
import type { SweepPosition, SweepStore } from "../sweeps.ts";
import { dueBy, type Tables } from "./tables.ts";

/** The memory store's deadlines and retention. It leaves every expired Job to its caller. */
export function retentionMethods(tables: Tables, now: () => Instant) {
  const { jobs } = tables;
  return {
    overdueJobs: async (limit) => dueBy(jobs.values(), now(), limit, (job) => job.deadlineAt),
    nextWakeAt: async (only) =>
      earliest(
        [...jobs.values()].map((job) => job.deadlineAt ?? (only ? undefined : job.deleteAt)),
      ),
    async deleteExpired({ limit, lagMs = 0 }) {
      const undecided = dueBy(jobs.values(), now() - lagMs, limit, (job) => job.deleteAt);
      return { isBusy: false, hasMore: undecided.length === limit, undecided };
    },
    // Only a control plane keeps latest runs, and it needs a SQL store.
    latestRuns: async () => [],
    sweeps: memorySweeps(tables, now),
    async pruneHistory(keep) {
      for (const record of tables.schedules.values()) {
        forget(tables, record, now(), keep);
        if (record.deletedAt === undefined || record.waitsForRun) continue;
        const wakeAt = Math.min(record.wakeAt ?? Infinity, record.deletedAt + keep.ledgerMs);
        tables.schedules.set(record.uid, { ...record, wakeAt });
      }
      return false;
    },
  } satisfies Partial<InternalStore>;
}

/** The retention sweep, whose one page has all Jobs. */
function memorySweeps({ jobs }: Tables, now: () => Instant): SweepStore {
  const positions = new Map<string, Map<string, SweepPosition>>();
  return {
    async examine({ status, keepMs, after }) {
      const found = [...jobs.values()]
        .filter((job) => job.status === status && isFinished(job))
        .filter(({ createdAt }) => createdAt > after && createdAt <= now() - keepMs);
      if (found.length === 0) return undefined;
      const throughAt = found.reduce((at, { createdAt }) => Math.max(at, createdAt), after);
      return { jobs: found, throughAt, hasMore: false };
    },
    positions: async (settings) => [...(positions.get(settings)?.values() ?? [])],
    async save(settings, position) {
      const own = positions.get(settings) ?? new Map<string, SweepPosition>();
      positions.set(settings, own.set(position.subject, position));
    },
  };
}

/** Deletes a schedule's ledger rows and evidence that have expired. */
export function forget(
  { ledger, evidence }: Tables,
  { uid }: ScheduleRecord,
  now: Instant,
  { ledgerMs, evidenceMs }: KeptRecords,
): void {
  for (const [key, row] of ledger) {
    if (row.scheduleUid === uid && Math.max(row.lastAt, row.decidedAt) < now - ledgerMs)
      ledger.delete(key);
  }
  const kept = (evidence.get(uid) ?? []).filter(({ at }) => at >= now - evidenceMs);
  if (kept.length > 0) evidence.set(uid, kept);
  else evidence.delete(uid);
}
